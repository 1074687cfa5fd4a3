/* storage.c - the storage callbacks, on RocksDB. format.h has the layout of the keys.
 *
 * A write has two stages: it builds a batch (batch.h), for which it may look up keys, and then
 * writes it. The worker does each stage itself if that is quick and needs no I/O, which saves a
 * small write two thread switches. Otherwise a reader builds the batch, and the sync thread writes
 * it. */
#include "replication/servers/rocks/storage.h"

#include "replication/servers/frontend/support/log.h"
#include "replication/servers/rocks/batch.h"
#include "replication/servers/rocks/damage.h"
#include "replication/servers/rocks/reads.h"
#include "replication/servers/rocks/totals.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { UNCACHED_FILES = 18 };     /* the tables of compactions, scans and readers */
enum { EXTENTS_MAX = 1024 };      /* that one discard heals */
enum { RECORD_COST_BYTES = 256 }; /* bounds the overhead of a record in the WAL and the memtable */

struct storage {
    struct database database;
    struct space space;
    struct reads reads;
    struct totals totals;
    rocksdb_writeoptions_t *writes, *writes_without_stall;
    struct helper syncer;
    atomic_bool is_syncing;
    int64_t buffer_bytes; /* that can still be written without I/O; each sync renews it */
    /* The write in flight, and the state once it has succeeded. */
    struct batch batch;
    int64_t cost_bytes;
    atomic_bool has_batch; /* which depends on the database's contents, so it must stay open */
    bool is_saving;
    /* A write has reported damage that it has not met itself. If another write comes before the
     * discard, henge is keeping that damage, and writes have to go on without compactions. */
    bool awaits_discard;
    struct henge_storage_state state;
    /* The first error of a write or a sync. After a failed fsync, a later one may succeed without
     * having written the data, so all writes and syncs fail until the database is reopened. */
    _Atomic enum henge_status failure;
    time_t reopened_s; /* when that was last tried */
};

static enum henge_status note_failure(struct storage *storage, enum henge_status status) {
    if (status != HENGE_OK) {
        storage->failure = status;
        server_log(HENGE_LOG_ERROR, "this shard accepts no more writes until %s",
                   status == HENGE_FULL ? "there is space" : "the member restarts");
    }
    return status;
}

/* --- Reads --- */
static void get(void *context, struct henge_storage_call *call, const struct henge_record *wanted) {
    struct storage *storage = context;
    reads_get(&storage->reads, call, wanted);
}

static void scan(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct storage *storage = context;
    reads_scan(&storage->reads, call, first, last);
}

static void scan_group(void *context, struct henge_storage_call *call,
                       const struct henge_group_range *range) {
    struct storage *storage = context;
    reads_scan_group(&storage->reads, call, range);
}

/* --- Writes --- */
struct storage_totals storage_totals(void *context) {
    struct storage *storage = context;
    return totals_get(&storage->totals);
}

static enum henge_status end_write(struct storage *storage, enum henge_status status) {
    totals_end_write(&storage->totals, status == HENGE_OK);
    if (status != HENGE_OK) {
        sizes_clear(&storage->batch.sizes);
    }
    batch_end(&storage->batch);
    storage->has_batch = false;
    return status;
}

/* Fails a write or a sync, and reopens the database if the disk is no longer full. That may lose
 * unsynced writes, so this call fails either way. */
static enum henge_status run_recovery(const struct job *job) {
    struct storage *storage = job->context;
    const enum henge_status status = storage->failure;
    if (status == HENGE_FULL && !storage->has_batch && time(NULL) != storage->reopened_s &&
        space_allows_reopen(&storage->database)) {
        if (database_reopen(&storage->database) == HENGE_OK) {
            database_resume(&storage->database);
            sizes_clear(&storage->batch.sizes);
            (void)totals_load(&storage->totals);
            server_log(HENGE_LOG_WARN, "%s accepts writes again", storage->database.directory);
            storage->failure = HENGE_OK;
        }
        storage->reopened_s = time(NULL);
    }
    return status != HENGE_OK ? status : HENGE_FULL; /* a sync ahead of this call has recovered */
}

/* Returns false if the storage has failed, and then takes over the call. Otherwise the database
 * stays open until the next call at least, because a recovery takes a failure and then a call. */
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

/* Ends the write, which henge repeats after it has discarded the range. */
static enum henge_status report_instead(const struct job *job, struct range range) {
    struct storage *storage = job->context;
    storage->awaits_discard = true;
    (void)end_write(storage, HENGE_SYSTEM);
    henge_storage_damaged(job->call, range.first, range.last);
    return HENGE_OK;
}

static enum henge_status run_write(const struct job *job) {
    struct storage *storage = job->context;
    struct database *database = &storage->database;
    char *error = NULL;
    uint64_t table;
    storage->buffer_bytes -= storage->cost_bytes;
    if (storage->failure != HENGE_OK) {
        return end_write(storage, storage->failure);
    }
    rocksdb_write(database->db, storage->writes, storage->batch.entries, &error);
    if (!take_damage(error, &table)) {
        return end_write(storage, note_failure(storage, status_of(error)));
    }
    /* A save cannot report damage. It goes ahead, and the compaction then fails again. */
    struct range range = NO_RANGE;
    enum henge_status status = storage->is_saving || storage->awaits_discard
                                   ? HENGE_OK
                                   : damage_locate(database->db, table, INDEX, range, &range);
    if (status == HENGE_OK && !is_empty(range)) {
        return report_instead(job, range);
    }
    status = status == HENGE_OK ? reopen_after_compaction(storage) : status;
    if (status == HENGE_OK) {
        error = NULL;
        rocksdb_write(database->db, storage->writes, storage->batch.entries, &error);
        status = status_of(error);
        if (!storage->awaits_discard) {
            database_resume(database);
        }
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
    if (atomic_load_explicit(&storage->is_syncing, memory_order_acquire) ||
        storage->cost_bytes > storage->buffer_bytes) {
        return false;
    }
    storage->buffer_bytes -= storage->cost_bytes;
    if (storage->failure == HENGE_OK) {
        rocksdb_write(storage->database.db, storage->writes_without_stall, storage->batch.entries,
                      &error);
    }
    /* Compaction has fallen behind, or has failed. */
    if (error != NULL && (strstr(error, "Write stall") != NULL || block_parse(error, &block))) {
        rocksdb_free(error);
        return false;
    }
    note_failure(storage, status_of(error));
    return true;
}

static enum henge_status commit(struct storage *storage, struct henge_storage_call *call,
                                bool is_worker) {
    totals_begin_write(&storage->totals, storage->batch.change, false, storage->batch.entries);
    return is_worker && try_write(storage)
               ? end_write(storage, storage->failure)
               : helper_submit(&storage->syncer,
                               (struct job){.run = run_write, .context = storage, .call = call});
}

static enum henge_status run_build(const struct job *job);

static enum henge_status hand_to_reader(struct storage *storage, struct henge_storage_call *call) {
    return helper_submit(&storage->reads.readers,
                         (struct job){.run = run_build, .context = storage, .call = call});
}

/* Looks up the next key in the index. henge has one write in flight per storage, so nothing
 * intervenes between a lookup and the write. */
static enum henge_status add_next(struct storage *storage, struct henge_storage_call *call,
                                  bool is_worker) {
    const struct henge_record *record = batch_next(&storage->batch);
    struct reads *reads = &storage->reads;
    char *key = key_create(INDEX, record), *error = NULL;
    size_t size = 0;
    enum henge_status status = HENGE_OK;
    struct header old;
    char *found = rocksdb_get(storage->database.db, is_worker ? reads->in_memory : reads->anywhere,
                              key, PREFIX_BYTES + record->key_bytes, &size, &error);
    if (is_worker && take_miss(error, found != NULL, size)) {
        status = hand_to_reader(storage, call);
    } else if (error != NULL) {
        (void)end_write(storage, HENGE_SYSTEM);
        status = reads_fail(reads, call, INDEX, record->hash, error);
    } else if (found != NULL && !header_decode((struct slice){found, size}, &old)) {
        status = end_write(storage, malformed());
    } else {
        batch_add(&storage->batch, found != NULL ? &old : NULL);
    }
    rocksdb_free(found);
    free(key);
    return status;
}

static enum henge_status build(struct storage *storage, struct henge_storage_call *call,
                               bool is_worker) {
    enum henge_status status = HENGE_OK;
    while (status == HENGE_OK && batch_next(&storage->batch) != NULL) {
        status = batch_add_blindly(&storage->batch) ? HENGE_OK : add_next(storage, call, is_worker);
    }
    return status == HENGE_OK ? commit(storage, call, is_worker) : status;
}

static enum henge_status run_build(const struct job *job) {
    struct storage *storage = job->context;
    const uint64_t table = atomic_exchange(&storage->totals.damaged_table, 0);
    struct range range = NO_RANGE;
    if (table != 0 && !storage->awaits_discard &&
        damage_locate(storage->database.db, table, INDEX, range, &range) == HENGE_OK &&
        !is_empty(range)) {
        return report_instead(job, range);
    }
    batch_scan_if_due(&storage->batch, storage->database.db);
    return build(storage, job->call, false);
}

static void write_records(struct storage *storage, struct henge_storage_call *call,
                          const struct henge_record *records, size_t count, bool removes) {
    if (!begin_write(storage, call)) {
        return;
    }
    storage->has_batch = true;
    storage->is_saving = false;
    batch_begin(&storage->batch, records, count, removes, totals_get(&storage->totals).keys);
    storage->cost_bytes = RECORD_COST_BYTES; /* the totals */
    for (size_t i = 0; i < count; i++) {
        storage->cost_bytes +=
            RECORD_COST_BYTES + (int64_t)(2 * records[i].key_bytes + records[i].value_bytes);
    }
    const bool is_slow = storage->cost_bytes > WORKER_BYTES_MAX || storage->batch.is_scan_due ||
                         storage->totals.damaged_table != 0;
    complete_call(call, is_slow ? hand_to_reader(storage, call) : build(storage, call, true));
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
    if (begin_write(storage, call)) {
        storage->is_saving = true;
        storage->cost_bytes = RECORD_COST_BYTES;
        storage->state = *state;
        rocksdb_writebatch_put(storage->batch.entries, STATE_KEY, strlen(STATE_KEY),
                               (const char *)state, sizeof(*state));
        complete_call(call, commit(storage, call, true));
    }
}

static enum henge_status run_sync(const struct job *job) {
    struct storage *storage = job->context;
    const enum henge_status status = storage->failure != HENGE_OK
                                         ? run_recovery(job)
                                         : note_failure(storage, database_sync(&storage->database));
    storage->buffer_bytes = status == HENGE_OK ? database_buffer_bytes(&storage->database) : 0;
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
/* Adds the state, the totals and the mark to the batch, and writes and syncs it. */
static enum henge_status write_synced(struct storage *storage, rocksdb_writebatch_t *batch,
                                      struct loss loss) {
    struct database *database = &storage->database;
    struct block block;
    char *error = NULL;
    enum henge_status status = HENGE_OK;
    rocksdb_writebatch_put(batch, STATE_KEY, strlen(STATE_KEY), (const char *)&storage->state,
                           sizeof(storage->state));
    mark_format(batch);
    totals_begin_write(&storage->totals, loss.change, !loss.is_counted, batch);
    rocksdb_write(database->db, storage->writes, batch, &error);
    if (block_parse(error, &block)) {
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

static enum henge_status cover_extent(struct storage *storage, struct extent extent) {
    struct database *database = &storage->database;
    struct names names = {0};
    enum henge_status status = note_failure(storage, database_sync(database));
    status = status == HENGE_OK ? names_in_range(database, extent_hashes(extent), &names) : status;
    for (struct extent left = extent; status == HENGE_OK && !is_extent_empty(left);) {
        struct loss loss;
        rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
        status = damage_cover(database->db, &names, &left, batch, &loss);
        status = status == HENGE_OK ? write_synced(storage, batch, loss) : status;
        rocksdb_writebatch_destroy(batch);
    }
    names_free(&names);
    return status;
}

static enum henge_status heal(struct storage *storage, struct extent extent) {
    struct database *database = &storage->database;
    struct patch patch;
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    enum henge_status status = damage_cover_block(database, extent, batch, &patch);
    const bool is_one_block = status == HENGE_OK;
    if (is_one_block) {
        status = write_synced(storage, batch, (struct loss){.is_counted = false});
    } else if (status == HENGE_NOT_FOUND) {
        status = cover_extent(storage, extent);
    }
    rocksdb_writebatch_destroy(batch);
    if (status == HENGE_OK) {
        database_await_readers(database);
        status =
            is_one_block ? block_patch(database->directory, patch) : damage_blank(database, extent);
    }
    return status;
}

static enum henge_status run_discard(const struct job *job) {
    struct storage *storage = job->context;
    enum henge_status status = storage->failure;
    sizes_clear(&storage->batch.sizes);
    storage->awaits_discard = false;
    for (int i = 0; i < EXTENTS_MAX && status == HENGE_OK; i++) {
        struct extent extent;
        status = damage_find(storage->database.db, (struct range){job->first, job->last}, &extent);
        if (status != HENGE_OK || is_extent_empty(extent)) {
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
    totals_count_if_due(&storage->totals, &storage->space.compactor);
}

const char *storage_directory(void *context) {
    const struct storage *storage = context;
    return storage->database.directory;
}

uint32_t storage_descriptors(uint32_t shards) {
    return database_open_files_max(shards) + UNCACHED_FILES;
}

void storage_close(void *context) {
    struct storage *storage = context;
    reads_stop(&storage->reads); /* first, because a reader submits to the syncer */
    helper_stop(&storage->syncer);
    space_stop(&storage->space);
    database_close(&storage->database);
    batch_close(&storage->batch);
    rocksdb_writeoptions_destroy(storage->writes_without_stall);
    rocksdb_writeoptions_destroy(storage->writes);
    free(storage);
}

static bool load_state(struct storage *storage) {
    struct henge_storage_state *state = &storage->state;
    enum henge_status status = database_load(&storage->database, STATE_KEY, state, sizeof(*state));
    if (status == HENGE_NOT_FOUND) {
        status = database_load(&storage->database, OLDER_STATE_KEY, state, sizeof(*state));
    }
    return status == HENGE_OK || status == HENGE_NOT_FOUND;
}

static bool start_helpers(struct storage *storage) {
    if (reads_start(&storage->reads, &storage->database) &&
        helper_start(&storage->syncer, "rocks-sync", 1) &&
        space_start(&storage->space, &storage->database, storage_totals(storage).bytes)) {
        return true;
    }
    server_log(HENGE_LOG_ERROR, "cannot start a thread; check the limit on threads");
    return false;
}

bool storage_open(const char *directory, struct sizing sizing, struct henge_storage *storage_out) {
    struct storage *storage = allocate(sizeof(*storage));
    storage->writes = rocksdb_writeoptions_create();
    storage->writes_without_stall = rocksdb_writeoptions_create();
    rocksdb_writeoptions_set_no_slowdown(storage->writes_without_stall, true);
    batch_open(&storage->batch, &storage->reads, &storage->space,
               ((size_t)sizing.sizes_mb << 20) / sizing.shards);
    *storage_out = (struct henge_storage){.size_bytes = sizeof(*storage_out),
                                          .context = storage,
                                          .get = get,
                                          .scan = scan,
                                          .merge = merge,
                                          .remove = erase,
                                          .save = save,
                                          .sync = begin_sync,
                                          .discard = discard,
                                          .scan_group = scan_group,
                                          .allows_expiry = true};
    totals_init(&storage->totals, &storage->database);
    if (!database_open(&storage->database, directory, sizing) || !load_state(storage) ||
        !totals_load(&storage->totals) || !start_helpers(storage)) {
        storage_close(storage);
        return false;
    }
    storage_out->state = storage->state;
    return true;
}
