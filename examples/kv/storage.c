/* storage.c - presents the store to henge's replica layer, as a struct henge_storage.
 *
 * Reads complete immediately, and so do writes unless the log is full. A sync completes in
 * storage_poll, once its batch is durable. The store can roll back between calls, when a commit
 * fails; the next sync reports that. */
#include "examples/kv/kv.h"

static struct slice key_of(const struct henge_record *record) {
    return (struct slice){record->key != NULL ? record->key : "", record->key_bytes};
}

static struct henge_record header_of(uint64_t hash, const struct record *record) {
    return (struct henge_record){.hash = hash,
                                 .version = {record->time, record->writer},
                                 .key = record->bytes,
                                 .key_bytes = record->key_size,
                                 .is_deleted = record->value_size == NO_VALUE};
}

/* --- Damage --- */
/* Makes the store report damage instead of exiting. Returns false if a checkpoint has found any. */
static bool begin_access(struct storage *storage) {
    storage->damage.is_found = false;
    storage->store->damage = &storage->damage;
    return store_is_intact(storage->store);
}

/* Returns whether it has reported damage. */
static bool end_access(struct storage *storage, struct henge_storage_call *call) {
    storage->store->damage = NULL;
    if (storage->damage.is_found) {
        henge_storage_damaged(call, storage->damage.first, storage->damage.last);
    }
    return storage->damage.is_found;
}

/* --- Reads --- */
static void get(void *context, struct henge_storage_call *call, const struct henge_record *key) {
    struct storage *storage = context;
    const struct record *record =
        begin_access(storage) ? store_find(storage->store, key->hash, key_of(key)) : NULL;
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

bool storage_is_due(const struct storage *storage) {
    return storage->sync != NULL && (storage->rollbacks != storage->store->rollbacks ||
                                     storage->store->durable_batch >= storage->sync_batch);
}

static void end_sync(struct storage *storage) {
    if (storage_is_due(storage)) {
        end_call(storage, storage->sync, storage->rollbacks == storage->store->rollbacks);
        storage->sync = NULL;
    }
}

static void write_end(struct storage *storage, struct henge_storage_call *call, bool is_ok) {
    end_sync(storage); /* first, in case this write has rolled back what it covers */
    end_call(storage, call, is_ok);
}

static bool merge_record(struct storage *storage, const struct henge_record *record) {
    struct buffer *scratch = &storage->scratch;
    struct slice value = {0}; /* a tombstone */
    if (!record->is_deleted) {
        value.bytes = record->value != NULL ? record->value : "";
        value.size = record->value_bytes;
    }
    record_append(scratch, record->version.high, record->version.low, key_of(record), value);
    const bool is_ok = store_put(storage->store, record->hash, record_in_buffer(scratch));
    buffer_take(scratch, buffer_size(scratch));
    return is_ok;
}

static bool remove_record(struct storage *storage, const struct henge_record *record) {
    const struct record limit = {.time = record->version.high, .writer = record->version.low};
    const struct record *found = store_find(storage->store, record->hash, key_of(record));
    return found == NULL ? !storage->damage.is_found
                         : record_is_newer(found, &limit) ||
                               store_remove(storage->store, record->hash, key_of(record));
}

/* Leaves the call in flight if the log is full. henge then applies backpressure. */
static void continue_write(struct storage *storage) {
    struct henge_storage_call *call = storage->write.call;
    bool is_ok = begin_access(storage);
    for (; is_ok && storage->write.next < storage->write.end; storage->write.next++) {
        const struct henge_record *record = storage->write.next;
        if (storage->write.end - record > 2 * (ptrdiff_t)STORE_PREFETCHES) {
            store_prefetch(storage->store, record[2 * (size_t)STORE_PREFETCHES].hash);
        }
        if (store_must_wait(storage->store,
                            sizeof(struct record) + record->key_bytes + record->value_bytes + 7)) {
            end_access(storage, call);
            return;
        }
        is_ok =
            storage->write.removes ? remove_record(storage, record) : merge_record(storage, record);
    }
    storage->write.call = NULL;
    is_ok |= end_access(storage, call);
    write_end(storage, call, is_ok && storage->write.rollbacks == storage->store->rollbacks);
}

static void write_records(struct storage *storage, struct henge_storage_call *call,
                          const struct henge_record *records, size_t count, bool removes) {
    write_begin(storage);
    storage->write =
        (struct storage_write){call, records, records + count, storage->store->rollbacks, removes};
    continue_write(storage);
}

static void merge(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    write_records(context, call, records, count, false);
}

static void erase(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    write_records(context, call, records, count, true);
}

static void save(void *context, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    struct storage *storage = context;
    struct store_identity identity = storage->store->state.identity;
    identity.disk_id = state->disk_id; /* the files have no space for the other fields */
    identity.refill_epoch = state->refill_epoch;
    write_begin(storage);
    write_end(storage, call, store_save(storage->store, &identity));
}

static void discard(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct storage *storage = context;
    write_end(storage, call,
              storage->store->disk == NULL || disk_discard(storage->store, first, last));
}

static void begin_sync(void *context, struct henge_storage_call *call) {
    struct storage *storage = context;
    storage->sync = call;
    storage->sync_batch = store_last_batch(storage->store);
    storage->has_unsynced = storage->write.call != NULL;
    storage_poll(storage);
}

void storage_poll(struct storage *storage) {
    if (storage->write.call != NULL) {
        continue_write(storage);
    }
    if (storage->sync != NULL) {
        store_commit_until(storage->store, storage->sync_batch);
        end_sync(storage);
    }
}

struct henge_storage storage_open(struct storage *storage, struct store *store) {
    *storage = (struct storage){.store = store};
    /* kv always has one shard, so the store does not record that. */
    return (struct henge_storage){.size_bytes = sizeof(struct henge_storage),
                                  .context = storage,
                                  .state = {.disk_id = store->state.identity.disk_id,
                                            .refill_epoch = store->state.identity.refill_epoch,
                                            .shards = store->state.identity.disk_id != 0},
                                  .get = get,
                                  .scan = scan,
                                  .merge = merge,
                                  .remove = erase,
                                  .save = save,
                                  .sync = begin_sync,
                                  .discard = discard};
}
