/* storage.c - the storage callbacks, on RocksDB. format.h has the layout of the keys. */
#include "examples/rocks/storage.h"

#include "examples/rocks/damage.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { UNCACHED_FILES = 18 }; /* the helpers' pipes, and the tables of compactions and scans */
enum { EXTENTS_MAX = 1024 };  /* that one discard heals */

struct storage {
    struct database database;
    struct space space;
    rocksdb_readoptions_t *reads;
    rocksdb_writeoptions_t *writes, *writes_without_stall;
    struct helper syncer, scanner;
    atomic_bool is_syncing;
    struct buffer key;
    /* The write in flight, and the totals and the state once it has succeeded. */
    rocksdb_writebatch_wi_t *batch;
    bool is_saving;
    struct storage_totals totals;
    struct henge_storage_state state;
    bool needs_recount;           /* a discard could not count what it has erased */
    _Atomic uint64_t keys, bytes; /* a copy of the totals for other threads */
    /* The first error of a write or a sync. After a failed fsync, a later one may succeed without
     * having written the data, so all writes and syncs fail until the database is reopened. */
    _Atomic enum henge_status failure;
    time_t reopened_s; /* when that was last tried */
};

static enum henge_status note_failure(struct storage *storage, enum henge_status status) {
    if (status != HENGE_OK) {
        storage->failure = status;
        fprintf(stderr, "rocks: this shard accepts no more writes until %s\n",
                status == HENGE_FULL ? "there is space" : "the member restarts");
    }
    return status;
}

/* --- Reads --- */
/* The result is valid until the next call. */
static struct slice key_of(struct storage *storage, char space, const struct henge_record *record) {
    struct buffer *key = &storage->key;
    const struct prefix prefix = prefix_of(space, record->hash);
    buffer_take(key, buffer_size(key));
    buffer_append(key, prefix.bytes, PREFIX_BYTES);
    buffer_append(key, record->key, record->key_bytes);
    return (struct slice){buffer_bytes(key), buffer_size(key)};
}

/* Decodes an entry of the records or the index. Returns false if it is malformed. */
static bool decode(struct slice key, struct slice entry, struct henge_record *record_out) {
    struct header header;
    if (key.size < PREFIX_BYTES || entry.size < sizeof(header)) {
        return false;
    }
    memcpy(&header, entry.bytes, sizeof(header));
    *record_out = (struct henge_record){.hash = hash_of(key),
                                        .version = header.version,
                                        .key = key.bytes + PREFIX_BYTES,
                                        .key_bytes = key.size - PREFIX_BYTES,
                                        .value = entry.bytes + sizeof(header),
                                        .value_bytes = entry.size - sizeof(header),
                                        .is_deleted = header.is_deleted != 0};
    return true;
}

/* Returns true if an error, which may be NULL, is a corrupt block, and then logs and frees it. */
static bool take_damage(char *error, uint64_t *table_out) {
    struct block block;
    if (!damage_parse(error, &block)) {
        return false;
    }
    fprintf(stderr, "rocks: %s. Check the disk\n", error);
    rocksdb_free(error);
    *table_out = block.table;
    return true;
}

static enum henge_status run_report(const struct job *job) {
    struct storage *storage = job->context;
    struct range range;
    if (!database_acquire(&storage->database)) {
        return HENGE_SYSTEM;
    }
    const enum henge_status status = damage_locate(storage->database.db, job->table, job->space,
                                                   (struct range){job->first, job->last}, &range);
    database_release(&storage->database);
    if (status == HENGE_OK) { /* if the block is gone by now, a report gets the call repeated */
        range = is_empty(range) ? (struct range){job->first, job->first} : range;
        henge_storage_damaged(job->call, range.first, range.last);
    }
    return status;
}

/* Completes a call whose lookup has failed. Locating damage takes many reads. */
static void fail_lookup(struct storage *storage, struct henge_storage_call *call, char space,
                        uint64_t hash, char *error) {
    struct job job = {run_report, storage, call, hash, hash, .space = space};
    if (take_damage(error, &job.table)) {
        helper_submit(&storage->scanner, job);
    } else {
        henge_storage_done(call, status_of(error));
    }
}

static void get(void *context, struct henge_storage_call *call, const struct henge_record *wanted) {
    struct storage *storage = context;
    const struct slice key = key_of(storage, RECORD, wanted);
    char *error = NULL;
    if (!database_acquire(&storage->database)) {
        henge_storage_done(call, HENGE_SYSTEM);
        return;
    }
    rocksdb_pinnableslice_t *found =
        rocksdb_get_pinned(storage->database.db, storage->reads, key.bytes, key.size, &error);
    enum henge_status status = HENGE_OK;
    if (found != NULL) {
        struct slice entry;
        struct henge_record record;
        entry.bytes = rocksdb_pinnableslice_value(found, &entry.size);
        if (decode(key, entry, &record)) {
            henge_storage_yield(call, &record);
        } else {
            status = malformed();
        }
        rocksdb_pinnableslice_destroy(found);
    }
    database_release(&storage->database);
    if (error != NULL) {
        fail_lookup(storage, call, RECORD, wanted->hash, error);
    } else {
        henge_storage_done(call, status);
    }
}

/* Advances job->first as it goes. */
static enum henge_status yield_all(rocksdb_iterator_t *iterator, struct job *job) {
    for (; rocksdb_iter_valid(iterator); rocksdb_iter_next(iterator)) {
        struct slice key, entry;
        struct henge_record record;
        key.bytes = rocksdb_iter_key(iterator, &key.size);
        entry.bytes = rocksdb_iter_value(iterator, &entry.size);
        if (!decode(key, entry, &record)) {
            return malformed();
        }
        job->first = record.hash;
        if (!henge_storage_yield(job->call, &record)) {
            break;
        }
    }
    return HENGE_OK;
}

static enum henge_status run_scan(const struct job *job) {
    struct storage *storage = job->context;
    struct job rest = *job;
    struct prefix buffer;
    const struct prefix first = prefix_of(INDEX, job->first);
    const struct slice end = prefix_after(INDEX, job->last, &buffer);
    if (!database_acquire(&storage->database)) {
        return HENGE_SYSTEM;
    }
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(options, false); /* keep the hot blocks in the cache */
    rocksdb_readoptions_set_iterate_upper_bound(options, end.bytes, end.size);
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(storage->database.db, options);
    rocksdb_iter_seek(iterator, first.bytes, PREFIX_BYTES);
    const enum henge_status status = yield_all(iterator, &rest);
    char *error = NULL;
    rocksdb_iter_get_error(iterator, &error); /* an error looks like the end of the range */
    rocksdb_iter_destroy(iterator);
    rocksdb_readoptions_destroy(options);
    database_release(&storage->database);
    if (error == NULL) {
        return status;
    }
    return take_damage(error, &rest.table) ? run_report(&rest) : status_of(error);
}

static void scan(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct storage *storage = context;
    helper_submit(&storage->scanner,
                  (struct job){run_scan, storage, call, first, last, .space = INDEX});
}

/* Leaves `out` unchanged if the key is absent. */
static bool load(struct storage *storage, const char *key, void *out, size_t out_bytes) {
    char *error = NULL;
    size_t size = 0;
    char *found = rocksdb_get(storage->database.db, storage->reads, key, 1, &size, &error);
    const enum henge_status status =
        found != NULL && size != out_bytes ? malformed() : status_of(error);
    if (found != NULL && status == HENGE_OK) {
        memcpy(out, found, size);
    }
    rocksdb_free(found);
    return status == HENGE_OK;
}

/* --- Writes --- */
static void publish_totals(struct storage *storage) {
    atomic_store_explicit(&storage->keys, storage->totals.keys, memory_order_relaxed);
    atomic_store_explicit(&storage->bytes, storage->totals.bytes, memory_order_relaxed);
}

struct storage_totals storage_totals(void *context) {
    struct storage *storage = context;
    return (struct storage_totals){atomic_load_explicit(&storage->keys, memory_order_relaxed),
                                   atomic_load_explicit(&storage->bytes, memory_order_relaxed)};
}

static enum henge_status end_write(struct storage *storage, enum henge_status status) {
    if (status == HENGE_OK) {
        publish_totals(storage);
    }
    storage->totals = storage_totals(storage);
    rocksdb_writebatch_wi_clear(storage->batch);
    return status;
}

/* Fails a write or a sync, and reopens the database if the disk is no longer full. That may lose
 * unsynced writes, so this call fails either way. */
static enum henge_status run_recovery(const struct job *job) {
    struct storage *storage = job->context;
    const enum henge_status status = storage->failure;
    if (status == HENGE_FULL && time(NULL) != storage->reopened_s &&
        space_allows_reopen(&storage->database)) {
        if (database_reopen(&storage->database) == HENGE_OK) {
            database_resume(&storage->database);
            storage->needs_recount |=
                !load(storage, TOTALS_KEY, &storage->totals, sizeof(storage->totals));
            publish_totals(storage);
            fprintf(stderr, "rocks: %s accepts writes again\n", storage->database.directory);
            storage->failure = HENGE_OK;
        }
        storage->reopened_s = time(NULL);
    }
    return status != HENGE_OK ? status : HENGE_FULL; /* a sync ahead of this call has recovered */
}

/* Returns false if the storage has failed, and then takes over the call. Otherwise the database
 * stays open until the write is submitted: that takes a failure, and then another call. */
static bool begin_write(struct storage *storage, struct henge_storage_call *call) {
    if (storage->failure != HENGE_OK) {
        helper_submit(&storage->syncer,
                      (struct job){.run = run_recovery, .context = storage, .call = call});
        return false;
    }
    return true;
}

/* A compaction that meets a corrupt block stops all writes until the database is reopened. */
static enum henge_status reopen_after_compaction(struct storage *storage) {
    const enum henge_status status = database_sync(&storage->database);
    return status == HENGE_OK ? database_reopen(&storage->database) : status;
}

static enum henge_status run_write(const struct job *job) {
    struct storage *storage = job->context;
    struct database *database = &storage->database;
    char *error = NULL;
    uint64_t table;
    if (storage->failure != HENGE_OK) {
        return end_write(storage, storage->failure);
    }
    rocksdb_write_writebatch_wi(database->db, storage->writes, storage->batch, &error);
    if (!take_damage(error, &table)) {
        return end_write(storage, note_failure(storage, status_of(error)));
    }
    /* A save cannot report damage. It goes ahead, and the compaction then fails again. */
    struct range range = NO_RANGE;
    enum henge_status status =
        storage->is_saving ? HENGE_OK : damage_locate(database->db, table, INDEX, range, &range);
    if (status == HENGE_OK && !is_empty(range)) {
        (void)end_write(storage, HENGE_SYSTEM);
        henge_storage_damaged(job->call, range.first, range.last);
        return HENGE_OK;
    }
    status = status == HENGE_OK ? reopen_after_compaction(storage) : status;
    if (status == HENGE_OK) {
        error = NULL;
        rocksdb_write_writebatch_wi(database->db, storage->writes, storage->batch, &error);
        status = status_of(error);
        database_resume(database);
    }
    return end_write(storage, note_failure(storage, status));
}

/* Writes the batch on this thread, unless that could block. Returns false if it has not tried.
 *
 * A write never overlaps a sync: if one of the two failed, the other would trip an assertion in
 * RocksDB, which distributions leave enabled. Nor can the database be reopened meanwhile. */
static bool try_write(struct storage *storage) {
    char *error = NULL;
    struct block block;
    /* Pairs with the release in run_sync. */
    if (atomic_load_explicit(&storage->is_syncing, memory_order_acquire)) {
        return false;
    }
    if (storage->failure == HENGE_OK) {
        rocksdb_write_writebatch_wi(storage->database.db, storage->writes_without_stall,
                                    storage->batch, &error);
    }
    /* Compaction has fallen behind, or has failed. */
    if (error != NULL && (strstr(error, "Write stall") != NULL || damage_parse(error, &block))) {
        rocksdb_free(error);
        return false;
    }
    note_failure(storage, status_of(error));
    return true;
}

/* Writes the batch, and completes the call. */
static void commit(struct storage *storage, struct henge_storage_call *call, bool is_saving) {
    rocksdb_writebatch_wi_put(storage->batch, TOTALS_KEY, 1, (const char *)&storage->totals,
                              sizeof(storage->totals));
    storage->is_saving = is_saving;
    if (try_write(storage)) {
        henge_storage_done(call, end_write(storage, storage->failure));
    } else {
        helper_submit(&storage->syncer,
                      (struct job){.run = run_write, .context = storage, .call = call});
    }
}

static void put_record(struct storage *storage, const struct henge_record *record) {
    const struct header header = {.version = record->version,
                                  .value_bytes =
                                      record->is_deleted ? 0 : (uint32_t)record->value_bytes,
                                  .is_deleted = record->is_deleted};
    const char *const parts[] = {(const char *)&header, record->value};
    const size_t sizes[] = {sizeof(header), header.value_bytes};
    struct slice key = key_of(storage, INDEX, record);
    rocksdb_writebatch_wi_put(storage->batch, key.bytes, key.size, parts[0], sizes[0]);
    key = key_of(storage, RECORD, record);
    rocksdb_writebatch_wi_putv(storage->batch, 1, &key.bytes, &key.size, sizes[1] > 0 ? 2 : 1,
                               parts, sizes);
    count_record(&storage->totals, record->key_bytes, &header, 1);
}

static void retire(struct storage *storage, const struct henge_record *record,
                   const struct header *old) {
    count_record(&storage->totals, record->key_bytes, old, -1);
    space_note_garbage(&storage->space, record->key_bytes + old->value_bytes);
}

/* `old` is the key's current header, or NULL. */
static void merge_record(struct storage *storage, const struct henge_record *record,
                         const struct header *old) {
    if (old != NULL && !henge_record_version_is_newer(record->version, old->version)) {
        return;
    }
    if (old != NULL) {
        retire(storage, record, old);
    }
    put_record(storage, record);
}

static void erase_record(struct storage *storage, const struct henge_record *record,
                         const struct header *old) {
    if (old != NULL && !henge_record_version_is_newer(old->version, record->version)) {
        struct slice key = key_of(storage, INDEX, record);
        rocksdb_writebatch_wi_delete(storage->batch, key.bytes, key.size);
        key = key_of(storage, RECORD, record);
        rocksdb_writebatch_wi_delete(storage->batch, key.bytes, key.size);
        retire(storage, record, old);
    }
}

/* Looks up each key in the index, as the batch will leave it. henge has one write in flight per
 * storage, so nothing intervenes between a lookup and the write. */
static void write_records(struct storage *storage, struct henge_storage_call *call,
                          const struct henge_record *records, size_t count,
                          void (*apply)(struct storage *storage, const struct henge_record *record,
                                        const struct header *old)) {
    if (!begin_write(storage, call)) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const struct slice key = key_of(storage, INDEX, &records[i]);
        char *error = NULL;
        size_t size = 0;
        struct header *old = (struct header *)(void *)rocksdb_writebatch_wi_get_from_batch_and_db(
            storage->batch, storage->database.db, storage->reads, key.bytes, key.size, &size,
            &error);
        if (error != NULL) {
            (void)end_write(storage, HENGE_SYSTEM);
            fail_lookup(storage, call, INDEX, records[i].hash, error);
            return;
        }
        if (old != NULL && size != sizeof(*old)) {
            rocksdb_free(old);
            henge_storage_done(call, end_write(storage, malformed()));
            return;
        }
        apply(storage, &records[i], old);
        rocksdb_free(old);
    }
    commit(storage, call, false);
}

static void merge(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    write_records(context, call, records, count, merge_record);
}

static void erase(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    write_records(context, call, records, count, erase_record);
}

static void save(void *context, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    struct storage *storage = context;
    if (begin_write(storage, call)) {
        storage->state = *state;
        rocksdb_writebatch_wi_put(storage->batch, STATE_KEY, 1, (const char *)state,
                                  sizeof(*state));
        commit(storage, call, true);
    }
}

static enum henge_status run_sync(const struct job *job) {
    struct storage *storage = job->context;
    const enum henge_status status = storage->failure != HENGE_OK
                                         ? run_recovery(job)
                                         : note_failure(storage, database_sync(&storage->database));
    /* Pairs with the acquire in try_write. */
    atomic_store_explicit(&storage->is_syncing, false, memory_order_release);
    return status;
}

static void begin_sync(void *context, struct henge_storage_call *call) {
    struct storage *storage = context;
    atomic_store_explicit(&storage->is_syncing, true, memory_order_relaxed);
    helper_submit(&storage->syncer,
                  (struct job){.run = run_sync, .context = storage, .call = call});
}

/* --- Discarding --- */
/* Adds the state and the totals to the batch, and writes and syncs it. */
static enum henge_status write_synced(struct storage *storage, rocksdb_writebatch_t *batch) {
    struct database *database = &storage->database;
    struct block block;
    char *error = NULL;
    enum henge_status status = HENGE_OK;
    rocksdb_writebatch_put(batch, STATE_KEY, 1, (const char *)&storage->state,
                           sizeof(storage->state));
    rocksdb_writebatch_put(batch, TOTALS_KEY, 1, (const char *)&storage->totals,
                           sizeof(storage->totals));
    rocksdb_write(database->db, storage->writes, batch, &error);
    if (damage_parse(error, &block)) {
        rocksdb_free(error);
        error = NULL;
        status = reopen_after_compaction(storage);
        if (status == HENGE_OK) {
            rocksdb_write(database->db, storage->writes, batch, &error);
        }
    }
    status = status == HENGE_OK ? status_of(error) : status;
    status = status == HENGE_OK ? database_sync(database) : status;
    return end_write(storage, note_failure(storage, status));
}

static enum henge_status heal(struct storage *storage, struct extent extent) {
    struct database *database = &storage->database;
    struct storage_totals erased;
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    enum henge_status status = damage_cover(database->db, extent, batch);
    if (status == HENGE_OK) {
        storage->needs_recount |= !damage_count(database->db, extent.records, &erased);
        storage->totals.keys -= erased.keys;
        storage->totals.bytes -= erased.bytes;
        status = write_synced(storage, batch);
    }
    if (status == HENGE_OK) {
        database_await_readers(database);
        status = damage_blank(database, extent);
    }
    struct storage_totals all;
    if (status == HENGE_OK && storage->needs_recount &&
        damage_count(database->db, (struct range){0, UINT64_MAX}, &all)) {
        storage->needs_recount = false;
        storage->totals = all;
        rocksdb_writebatch_clear(batch);
        status = write_synced(storage, batch);
    }
    rocksdb_writebatch_destroy(batch);
    return status;
}

static enum henge_status run_discard(const struct job *job) {
    struct storage *storage = job->context;
    enum henge_status status = storage->failure;
    for (int i = 0; i < EXTENTS_MAX && status == HENGE_OK; i++) {
        struct extent extent;
        status = damage_find(storage->database.db, (struct range){job->first, job->last}, &extent);
        if (status != HENGE_OK || (is_empty(extent.index) && is_empty(extent.records))) {
            break;
        }
        status = heal(storage, extent);
    }
    database_resume(&storage->database);
    return status;
}

static void discard(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct storage *storage = context;
    if (begin_write(storage, call)) {
        helper_submit(&storage->syncer,
                      (struct job){run_discard, storage, call, first, .last = last});
    }
}

/* --- Opening --- */
void storage_measure(void *context, uint64_t free_bytes, struct usage *total) {
    struct storage *storage = context;
    space_measure(&storage->space, storage_totals(storage).bytes, free_bytes, total);
}

uint32_t storage_descriptors(uint32_t shards) {
    return database_open_files_max(shards) + UNCACHED_FILES;
}

static void release(struct storage *storage) {
    database_close(&storage->database);
    rocksdb_writebatch_wi_destroy(storage->batch);
    rocksdb_writeoptions_destroy(storage->writes_without_stall);
    rocksdb_writeoptions_destroy(storage->writes);
    rocksdb_readoptions_destroy(storage->reads);
    buffer_free(&storage->key);
    free(storage);
}

static bool start_helpers(struct storage *storage) {
    if (helper_start(&storage->syncer, "rocks-sync")) {
        if (helper_start(&storage->scanner, "rocks-scan")) {
            if (space_start(&storage->space, &storage->database, storage->totals.bytes)) {
                return true;
            }
            helper_stop(&storage->scanner);
        }
        helper_stop(&storage->syncer);
    }
    fprintf(stderr, "rocks: cannot start a thread; check the limits on threads and open files\n");
    return false;
}

bool storage_open(const char *directory, uint32_t shards, struct henge_storage *storage_out) {
    struct storage *storage = allocate(sizeof(*storage));
    storage->reads = rocksdb_readoptions_create();
    storage->writes = rocksdb_writeoptions_create();
    storage->writes_without_stall = rocksdb_writeoptions_create();
    rocksdb_writeoptions_set_no_slowdown(storage->writes_without_stall, true);
    storage->batch = rocksdb_writebatch_wi_create(0, true);
    *storage_out = (struct henge_storage){.size_bytes = sizeof(*storage_out),
                                          .context = storage,
                                          .get = get,
                                          .scan = scan,
                                          .merge = merge,
                                          .remove = erase,
                                          .save = save,
                                          .sync = begin_sync,
                                          .discard = discard};
    if (!database_open(&storage->database, directory, shards) ||
        !load(storage, STATE_KEY, &storage->state, sizeof(storage->state)) ||
        !load(storage, TOTALS_KEY, &storage->totals, sizeof(storage->totals)) ||
        !start_helpers(storage)) {
        release(storage);
        return false;
    }
    storage_out->state = storage->state;
    publish_totals(storage);
    return true;
}

void storage_close(void *context) {
    struct storage *storage = context;
    helper_stop(&storage->scanner);
    helper_stop(&storage->syncer);
    space_stop(&storage->space);
    release(storage);
}
