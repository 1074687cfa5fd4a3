/* storage.c - presents the store to henge's replica layer, as a struct henge_storage.
 *
 * Reads complete immediately, and so do small writes unless the log is full. Other writes continue
 * in storage_poll, so that the event loop serves requests meanwhile: a thread copies each large
 * record, and a long batch is applied in slices of time.
 *
 * A sync completes in storage_poll, once its batch is durable. The store can roll back between
 * calls, when a commit fails; the next sync reports that. */
#include "replication/servers/kv/disk.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { SLICE_NS = 250000 };
/* A write reads the clock after 16 records, or after fewer if they are long. */
enum { RECORD_COST_BYTES = 4096, CLOCK_BYTES = 16 * RECORD_COST_BYTES };

static struct slice key_of(const struct henge_record *record) {
    return (struct slice){record->key != NULL ? record->key : "", record->key_bytes};
}

static struct slice value_of(const struct henge_record *record) {
    struct slice value = {0}; /* a tombstone */
    if (!record->is_deleted) {
        value.bytes = record->value != NULL ? record->value : "";
        value.size = record->value_bytes;
    }
    return value;
}

static struct henge_record header_of(uint64_t hash, const struct record *record) {
    return (struct henge_record){.hash = hash,
                                 .version = {record->time, record->writer},
                                 .key = record->bytes,
                                 .key_bytes = record->key_size,
                                 .is_deleted = record->value_size == NO_VALUE};
}

/* --- Damage --- */
/* Makes the store report damage instead of exiting. */
static void begin_read(struct storage *storage) {
    storage->damage.is_found = false;
    storage->store->damage = &storage->damage;
}

/* Likewise, but returns false if a checkpoint has found any, which gets need not wait for. */
static bool begin_access(struct storage *storage) {
    begin_read(storage);
    return store_is_intact(storage->store);
}

/* Returns whether it has reported damage. chain_discard erases only the damaged nodes. */
static bool end_access(struct storage *storage, struct henge_storage_call *call) {
    storage->store->damage = NULL;
    if (storage->damage.is_found) {
        henge_storage_lost(call, storage->damage.first, storage->damage.last);
    }
    return storage->damage.is_found;
}

/* --- Reads --- */
static void get(void *context, struct henge_storage_call *call, const struct henge_record *key) {
    struct storage *storage = context;
    begin_read(storage);
    const struct record *record = store_find(storage->store, key->hash, key_of(key));
    if (!end_access(storage, call) && record != NULL) {
        struct henge_record found = header_of(key->hash, record);
        found.value = record_value(record).bytes;
        found.value_bytes = record_value(record).size;
        henge_storage_yield(call, &found);
    }
    henge_storage_done(call, HENGE_OK);
}

static enum visit visit_record(void *call, uint64_t hash, const struct record *record) {
    const struct henge_record found = header_of(hash, record);
    return henge_storage_yield(call, &found) ? KEEP : STOP;
}

static void scan(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct storage *storage = context;
    if (begin_access(storage)) {
        store_scan_keys(storage->store, first - 1, last, visit_record, call);
    }
    end_access(storage, call);
    henge_storage_done(call, HENGE_OK);
}

static enum visit copy_record(void *copies, uint64_t hash, const struct record *record) {
    (void)hash;
    buffer_append(copies, record, record_size(record));
    return KEEP;
}

static int compare_keys(const void *one, const void *other) {
    const struct henge_record *left = one, *right = other;
    return henge_key_compare(left->key, left->key_bytes, right->key, right->key_bytes);
}

/* kv's keys share a hash only by accident, so the store keeps a group in no order, and this sorts
 * it for each call. An engine with large groups needs an index by hash and key, as in rocks. */
static void yield_sorted(struct henge_storage_call *call, const struct henge_group_range *range,
                         struct buffer *copies) {
    struct henge_record *records =
        allocate((buffer_size(copies) / sizeof(struct record) + 1) * sizeof(*records));
    size_t count = 0;
    for (size_t at = 0; at < buffer_size(copies);) {
        const struct record *record =
            record_read(buffer_bytes(copies) + at, buffer_size(copies) - at);
        records[count] = header_of(range->hash, record);
        if (range->needs_values) {
            records[count].value = record_value(record).bytes;
            records[count].value_bytes = record_value(record).size;
        }
        count += henge_group_range_has(range, record->bytes, record->key_size);
        at += record_size(record);
    }
    qsort(records, count, sizeof(*records), compare_keys);
    for (size_t i = 0; i < count; i++) {
        if (!henge_storage_yield(call, &records[range->is_reverse ? count - 1 - i : i])) {
            break;
        }
    }
    free(records);
}

static void scan_group(void *context, struct henge_storage_call *call,
                       const struct henge_group_range *range) {
    struct storage *storage = context;
    struct buffer copies = {0};
    if (begin_access(storage)) {
        store_scan(storage->store, range->hash - 1, range->hash, copy_record, &copies);
    }
    if (!end_access(storage, call)) {
        yield_sorted(call, range, &copies);
    }
    buffer_free(&copies);
    henge_storage_done(call, HENGE_OK);
}

/* --- Writes --- */
static void write_begin(struct storage *storage) {
    /* A rollback matters only if it may have discarded one of henge's writes. */
    if (!storage->has_unsynced && storage->sync == NULL) {
        storage->rollbacks = storage->store->rollbacks;
    }
    storage->has_unsynced = true;
}

/* A failure tells henge that all unsynced writes may be lost, so it reports the rollbacks too. */
static void end_call(struct storage *storage, struct henge_storage_call *call, bool is_ok) {
    enum henge_status status = HENGE_OK;
    if (!is_ok) {
        storage->rollbacks = storage->store->rollbacks;
        status = disk_has_io_error(storage->store->disk) ? HENGE_SYSTEM : HENGE_FULL;
    }
    henge_storage_done(call, status);
}

static bool has_sync_ended(const struct storage *storage) {
    return storage->sync != NULL && (storage->rollbacks != storage->store->rollbacks ||
                                     storage->store->durable_batch >= storage->sync_batch);
}

bool storage_is_due(const struct storage *storage) {
    return has_sync_ended(storage) || storage->write.paused_ns != 0;
}

static void end_sync(struct storage *storage) {
    if (has_sync_ended(storage)) {
        end_call(storage, storage->sync, storage->rollbacks == storage->store->rollbacks);
        storage->sync = NULL;
    }
}

static void write_end(struct storage *storage, struct henge_storage_call *call, bool is_ok) {
    end_sync(storage); /* first, in case this write has rolled back what it covers */
    end_call(storage, call, is_ok);
}

/* On the copier. */
static int copy_next(void *context) {
    struct storage_write *write = context;
    const struct henge_record *record = write->next;
    write->copy = entry_create(record->hash, record->version.high, record->version.low,
                               key_of(record), value_of(record));
    return write->copy != NULL ? 0 : ENOMEM;
}

static bool merge_record(struct storage *storage, const struct henge_record *record) {
    struct buffer *scratch = &storage->scratch;
    struct entry *copy = storage->write.copy;
    if (copy != NULL) {
        storage->write.copy = NULL;
        return disk_adopt(storage->store, copy);
    }
    record_append(scratch, record->version.high, record->version.low, key_of(record),
                  value_of(record));
    const bool is_ok = (record->is_newest ? totals_put_newest : store_put)(
        storage->store, record->hash, record_in_buffer(scratch));
    buffer_take(scratch, buffer_size(scratch));
    return is_ok;
}

static bool remove_record(struct storage *storage, const struct henge_record *record) {
    const struct record limit = {.time = record->version.high, .writer = record->version.low};
    const struct record *found = store_find_key(storage->store, record->hash, key_of(record));
    return found == NULL ? !storage->damage.is_found
                         : record_is_newer(found, &limit) ||
                               store_remove(storage->store, record->hash, key_of(record));
}

static bool save_state(struct storage *storage, const struct henge_storage_state *state) {
    struct store_identity identity = storage->store->state.identity;
    identity.disk_id = state->disk_id; /* the files have no space for the other fields */
    identity.refill_epoch = state->refill_epoch != 0 ? state->refill_epoch : data_id_of(&identity);
    memcpy(identity.words, state->unused, sizeof(identity.words));
    return store_save(storage->store, &identity);
}

enum progress { WRITTEN, FAILED, UNFINISHED };

/* While the log is full, the write stays unfinished, and henge applies backpressure. */
static enum progress write_next(struct storage *storage) {
    struct storage_write *write = &storage->write;
    const struct henge_record *record = write->next;
    const size_t bytes = record->key_bytes + (write->removes ? 0 : value_of(record).size);
    if (write->end - record > 2 * (ptrdiff_t)STORE_PREFETCHES) {
        const uint64_t later = record[2 * (size_t)STORE_PREFETCHES].hash;
        store_prefetch(storage->store, later);
        sizes_prefetch(&storage->store->sizes, later);
    }
    if (store_must_wait(storage->store, sizeof(struct record) + bytes + 7)) {
        return UNFINISHED;
    }
    if (bytes >= LARGE_RECORD_BYTES && !write->removes && storage->copier != NULL &&
        write->copy == NULL) {
        worker_start(storage->copier, copy_next);
        return UNFINISHED;
    }
    write->next++;
    return (write->removes ? remove_record : merge_record)(storage, record) ? WRITTEN : FAILED;
}

/* A slice is at least as long as the pause before it, so a busy event loop cannot starve it. */
static enum progress write_slice(struct storage *storage, uint64_t paused_ns) {
    struct storage_write *write = &storage->write;
    const uint64_t start_ns = now_ns(), pause_ns = paused_ns != 0 ? start_ns - paused_ns : 0;
    const uint64_t end_ns = start_ns + (pause_ns > SLICE_NS ? pause_ns : SLICE_NS);
    enum progress progress = WRITTEN;
    for (size_t cost = 0; progress == WRITTEN && write->next < write->end;) {
        if (cost >= CLOCK_BYTES) {
            const uint64_t now = now_ns();
            if (now >= end_ns) {
                write->paused_ns = now;
                return UNFINISHED;
            }
            cost = 0;
        }
        cost += RECORD_COST_BYTES + write->next->key_bytes + write->next->value_bytes;
        progress = write_next(storage);
    }
    return progress;
}

static void continue_write(struct storage *storage) {
    struct storage_write *write = &storage->write;
    struct henge_storage_call *call = write->call;
    const uint64_t paused_ns = write->paused_ns;
    const int error = storage->copier != NULL ? worker_finish(storage->copier, false) : 0;
    if (error == EINPROGRESS) {
        return;
    }
    files_check(error);
    write->paused_ns = 0;
    if (write->state != NULL) {
        if (!store_must_wait(storage->store,
                             sizeof(struct record) + sizeof(struct store_identity))) {
            write->call = NULL;
            write_end(storage, call, save_state(storage, write->state));
        }
        return;
    }
    const enum progress progress = begin_access(storage) ? write_slice(storage, paused_ns) : FAILED;
    const bool is_ok = end_access(storage, call) || progress == WRITTEN;
    if (progress != UNFINISHED) {
        free(write->copy);
        write->copy = NULL;
        write->call = NULL;
        write_end(storage, call, is_ok && write->rollbacks == storage->store->rollbacks);
    }
}

static void start_write(struct storage *storage, struct storage_write write) {
    write_begin(storage);
    storage->write = write;
    storage->write.rollbacks = storage->store->rollbacks;
    continue_write(storage);
}

static void merge(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    struct storage *storage = context;
    if (begin_access(storage)) {
        totals_begin_write(storage->store, count);
    }
    if (end_access(storage, call)) {
        henge_storage_done(call, HENGE_OK);
    } else {
        start_write(storage, (struct storage_write){call, records, .end = records + count});
    }
}

static void erase(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    start_write(context, (struct storage_write){call, records, records + count, .removes = true});
}

static void save(void *context, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    start_write(context, (struct storage_write){call, .state = state});
}

static void discard(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct storage *storage = context;
    write_end(storage, call,
              storage->store->disk == NULL || disk_discard(storage->store, first, last));
}

static void continue_sync(struct storage *storage) {
    store_commit_until(storage->store, storage->sync_batch);
    end_sync(storage);
}

static void begin_sync(void *context, struct henge_storage_call *call) {
    struct storage *storage = context;
    storage->sync = call;
    storage->sync_batch = store_last_batch(storage->store);
    storage->has_unsynced = storage->write.call != NULL;
    continue_sync(storage);
}

void storage_poll(struct storage *storage) {
    if (storage->write.call != NULL) {
        continue_write(storage);
    }
    if (storage->sync != NULL) {
        continue_sync(storage);
    }
}

struct henge_storage storage_open(struct storage *storage, struct store *store) {
    *storage = (struct storage){.store = store};
    if (store->disk != NULL) {
        storage->copier = allocate(sizeof(*storage->copier));
        files_check(worker_open(storage->copier, &storage->write, disk_wake_fd(store->disk)));
    }
    const struct store_identity *identity = &store->state.identity;
    const uint64_t refill_epoch = data_id_of(identity) != 0 ? 0 : identity->refill_epoch;
    /* kv always has one shard, so the store does not record that. */
    return (struct henge_storage){.size_bytes = sizeof(struct henge_storage),
                                  .context = storage,
                                  .state = {.disk_id = identity->disk_id,
                                            .refill_epoch = refill_epoch,
                                            .shards = identity->disk_id != 0,
                                            .unused = {identity->words[0], identity->words[1]}},
                                  .get = get,
                                  .scan = scan,
                                  .merge = merge,
                                  .remove = erase,
                                  .save = save,
                                  .sync = begin_sync,
                                  .discard = discard,
                                  .scan_group = scan_group,
                                  .allows_expiry = true};
}
