/* storage.c - the six storage callbacks, on RocksDB.
 *
 *     Key             Value
 *     'r' hash key    header, value    the record, for gets
 *     'i' hash key    header           an index, so that scans and merges read no values
 *     's'             struct henge_storage_state
 *     't'             struct storage_totals
 *
 * The hash is big-endian, so that keys sort by it. The structs are in the host's byte order. Each
 * write is one atomic batch, which keeps the index and the totals consistent with the records.
 *
 * RocksDB cannot tell that its newest WAL was deleted or truncated. So the file SYNCED holds the
 * sequence number of a recent sync. It is only a lower bound, and needs no sync itself. */
#include "examples/rocks/storage.h"

#include "examples/kv/frontend.h"
#include "examples/rocks/helper.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <rocksdb/c.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { RECORD = 'r', INDEX = 'i', PREFIX_BYTES = 1 + sizeof(uint64_t) };
enum { CACHE_MB = 256, MEMTABLE_MB = 64, OPEN_FILES = 1024 }; /* for all shards together */
enum { SHARD_MB_MIN = 8, SHARD_FILES_MIN = 20 };
enum { UNCACHED_FILES = 16 }; /* the helpers' pipes, and the tables of compactions and scans */

static const char state_key[] = "s", totals_key[] = "t";

struct header {
    struct henge_record_version version;
    uint32_t value_bytes;
    uint32_t is_deleted;
};

struct storage {
    rocksdb_t *db;
    rocksdb_readoptions_t *reads;
    rocksdb_writeoptions_t *writes, *writes_without_stall;
    struct helper syncer, scanner;
    atomic_bool is_syncing;
    int synced_fd;
    struct buffer key;
    /* The write in flight, and the totals once it has succeeded. */
    rocksdb_writebatch_wi_t *batch;
    struct storage_totals totals;
    _Atomic uint64_t keys, bytes; /* a copy of the totals for other threads */
    /* The first error of a write or a sync. After a failed fsync, a later one may succeed without
     * having written the data, so all further writes and syncs fail too. */
    _Atomic enum henge_status failure;
};

/* --- Errors --- */
#define FREE_SPACE "Free space on the disk or enlarge it, and restart; delete none of these files"
#define REFILL                                                                                     \
    "stop this member, move the contents of its data directory aside, and restart it; it then "    \
    "refills from the others"

/* The C API has no error codes, so errors are recognized by their text. The first match applies. */
static const struct error_class {
    const char *text;
    enum henge_status status;
    const char *remedy;
} error_classes[] = {
    {"No space left", HENGE_FULL, FREE_SPACE},
    {"quota exceeded", HENGE_FULL, FREE_SPACE},
    {"File too large", HENGE_FULL, "Raise `ulimit -f`, and restart"},
    {"Read-only file system", HENGE_SYSTEM, "Check the disk, remount it read-write, and restart"},
    {"Permission denied", HENGE_SYSTEM, "Give this user access to the files, and restart"},
    {"Too many open files", HENGE_SYSTEM, "Raise `ulimit -n`, and restart"},
    {"While lock file", HENGE_SYSTEM, "Stop the other process that is using this directory"},
    {"While mkdir", HENGE_SYSTEM, "Check HENGE_DATA_DIR"},
    {"Corruption", HENGE_SYSTEM, "The files are damaged: " REFILL},
    {"", HENGE_SYSTEM, "Check the disk. If files are damaged or missing, " REFILL},
};

/* Logs and frees an error of RocksDB, which may be NULL. */
static enum henge_status status_of(char *error) {
    if (error == NULL) {
        return HENGE_OK;
    }
    const struct error_class *class = error_classes;
    while (strstr(error, class->text) == NULL) {
        class ++;
    }
    fprintf(stderr, "rocks: %s. %s\n", error, class->remedy);
    rocksdb_free(error);
    return class->status;
}

static enum henge_status failure_of(struct storage *storage) {
    return atomic_load_explicit(&storage->failure, memory_order_relaxed);
}

static enum henge_status note_failure(struct storage *storage, char *error) {
    if (error != NULL) {
        atomic_store_explicit(&storage->failure, status_of(error), memory_order_relaxed);
        fprintf(stderr, "rocks: this shard accepts no more writes until the member restarts\n");
    }
    return failure_of(storage);
}

static enum henge_status malformed(void) {
    fprintf(stderr, "rocks: the database has an entry that this program has not written\n");
    return HENGE_SYSTEM;
}

/* --- Reads --- */
static void write_prefix(char *out, char space, uint64_t hash) {
    const uint64_t sortable = htobe64(hash);
    out[0] = space;
    memcpy(out + 1, &sortable, sizeof(sortable));
}

/* The result is valid until the next call. */
static struct slice key_of(struct storage *storage, char space, const struct henge_record *record) {
    struct buffer *key = &storage->key;
    buffer_take(key, buffer_size(key));
    write_prefix(buffer_reserve(key, PREFIX_BYTES), space, record->hash);
    key->end += PREFIX_BYTES;
    buffer_append(key, record->key, record->key_bytes);
    return (struct slice){buffer_bytes(key), buffer_size(key)};
}

/* Decodes an entry of the records or the index. Returns false if it is malformed. */
static bool decode(struct slice key, struct slice entry, struct henge_record *record_out) {
    struct header header;
    uint64_t sortable;
    if (key.size < PREFIX_BYTES || entry.size < sizeof(header)) {
        return false;
    }
    memcpy(&sortable, key.bytes + 1, sizeof(sortable));
    memcpy(&header, entry.bytes, sizeof(header));
    *record_out = (struct henge_record){.hash = be64toh(sortable),
                                        .version = header.version,
                                        .key = key.bytes + PREFIX_BYTES,
                                        .key_bytes = key.size - PREFIX_BYTES,
                                        .value = entry.bytes + sizeof(header),
                                        .value_bytes = entry.size - sizeof(header),
                                        .is_deleted = header.is_deleted != 0};
    return true;
}

static void get(void *context, struct henge_storage_call *call, const struct henge_record *wanted) {
    struct storage *storage = context;
    const struct slice key = key_of(storage, RECORD, wanted);
    char *error = NULL;
    rocksdb_pinnableslice_t *found =
        rocksdb_get_pinned(storage->db, storage->reads, key.bytes, key.size, &error);
    enum henge_status status = status_of(error);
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
    henge_storage_done(call, status);
}

static enum henge_status yield_all(rocksdb_iterator_t *iterator, struct henge_storage_call *call) {
    char *error = NULL;
    for (; rocksdb_iter_valid(iterator); rocksdb_iter_next(iterator)) {
        struct slice key, entry;
        struct henge_record record;
        key.bytes = rocksdb_iter_key(iterator, &key.size);
        entry.bytes = rocksdb_iter_value(iterator, &entry.size);
        if (!decode(key, entry, &record)) {
            return malformed();
        }
        if (!henge_storage_yield(call, &record)) {
            break;
        }
    }
    rocksdb_iter_get_error(iterator, &error); /* an error looks like the end of the range */
    return status_of(error);
}

static enum henge_status run_scan(const struct job *job) {
    const struct storage *storage = job->context;
    char first[PREFIX_BYTES], end[PREFIX_BYTES];
    write_prefix(first, INDEX, job->first);
    write_prefix(end, job->last == UINT64_MAX ? INDEX + 1 : INDEX, job->last + 1);
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(options, false); /* keep the hot blocks in the cache */
    rocksdb_readoptions_set_iterate_upper_bound(options, end, sizeof(end));
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(storage->db, options);
    rocksdb_iter_seek(iterator, first, sizeof(first));
    const enum henge_status status = yield_all(iterator, job->call);
    rocksdb_iter_destroy(iterator);
    rocksdb_readoptions_destroy(options);
    return status;
}

static void scan(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct storage *storage = context;
    helper_submit(&storage->scanner, (struct job){run_scan, storage, call, first, last});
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

static enum henge_status run_write(const struct job *job) {
    struct storage *storage = job->context;
    char *error = NULL;
    if (failure_of(storage) == HENGE_OK) {
        rocksdb_write_writebatch_wi(storage->db, storage->writes, storage->batch, &error);
    }
    return end_write(storage, note_failure(storage, error));
}

/* Writes the batch on this thread, unless that could block. Returns false if it has not tried.
 *
 * A write never overlaps a sync: if one of the two failed, the other would trip an assertion in
 * RocksDB, which distributions leave enabled. */
static bool try_write(struct storage *storage) {
    char *error = NULL;
    /* Pairs with the release in run_sync. */
    if (atomic_load_explicit(&storage->is_syncing, memory_order_acquire)) {
        return false;
    }
    if (failure_of(storage) == HENGE_OK) {
        rocksdb_write_writebatch_wi(storage->db, storage->writes_without_stall, storage->batch,
                                    &error);
    }
    if (error != NULL && strstr(error, "Write stall") != NULL) { /* compaction has fallen behind */
        rocksdb_free(error);
        return false;
    }
    note_failure(storage, error);
    return true;
}

/* Writes the batch, unless `status` is an error from building it, and completes the call. */
static void commit(struct storage *storage, struct henge_storage_call *call,
                   enum henge_status status) {
    rocksdb_writebatch_wi_put(storage->batch, totals_key, 1, (const char *)&storage->totals,
                              sizeof(storage->totals));
    if (status != HENGE_OK) {
        henge_storage_done(call, end_write(storage, status));
    } else if (try_write(storage)) {
        henge_storage_done(call, end_write(storage, failure_of(storage)));
    } else {
        helper_submit(&storage->syncer,
                      (struct job){.run = run_write, .context = storage, .call = call});
    }
}

/* Looks up a key in the index, as the batch will leave it. */
static enum henge_status find_header(struct storage *storage, const struct henge_record *record,
                                     struct header *header_out, bool *exists_out) {
    const struct slice key = key_of(storage, INDEX, record);
    char *error = NULL;
    size_t size = 0;
    char *found = rocksdb_writebatch_wi_get_from_batch_and_db(
        storage->batch, storage->db, storage->reads, key.bytes, key.size, &size, &error);
    const enum henge_status status =
        found != NULL && size != sizeof(*header_out) ? malformed() : status_of(error);
    *exists_out = found != NULL && status == HENGE_OK;
    if (*exists_out) {
        memcpy(header_out, found, size);
    }
    rocksdb_free(found);
    return status;
}

static void count(struct storage *storage, const struct henge_record *record,
                  const struct header *header, int sign) {
    storage->totals.keys += header->is_deleted ? 0 : (uint64_t)sign;
    storage->totals.bytes += (uint64_t)sign * (record->key_bytes + header->value_bytes);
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
    count(storage, record, &header, 1);
}

/* henge has one write in flight per storage, so nothing intervenes between a lookup and the
 * write. */
static void merge(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t records_count) {
    struct storage *storage = context;
    enum henge_status status = HENGE_OK;
    for (size_t i = 0; status == HENGE_OK && i < records_count; i++) {
        struct header old;
        bool exists;
        status = find_header(storage, &records[i], &old, &exists);
        if (exists && !henge_record_version_is_newer(records[i].version, old.version)) {
            continue;
        }
        if (exists) {
            count(storage, &records[i], &old, -1);
        }
        put_record(storage, &records[i]);
    }
    commit(storage, call, status);
}

static void erase(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t records_count) {
    struct storage *storage = context;
    enum henge_status status = HENGE_OK;
    for (size_t i = 0; status == HENGE_OK && i < records_count; i++) {
        struct header old;
        bool exists;
        status = find_header(storage, &records[i], &old, &exists);
        if (exists && !henge_record_version_is_newer(old.version, records[i].version)) {
            struct slice key = key_of(storage, INDEX, &records[i]);
            rocksdb_writebatch_wi_delete(storage->batch, key.bytes, key.size);
            key = key_of(storage, RECORD, &records[i]);
            rocksdb_writebatch_wi_delete(storage->batch, key.bytes, key.size);
            count(storage, &records[i], &old, -1);
        }
    }
    commit(storage, call, status);
}

static void save(void *context, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    struct storage *storage = context;
    rocksdb_writebatch_wi_put(storage->batch, state_key, 1, (const char *)state, sizeof(*state));
    commit(storage, call, HENGE_OK);
}

static bool record_synced(const struct storage *storage) {
    const uint64_t sequence = rocksdb_get_latest_sequence_number(storage->db);
    return pwrite(storage->synced_fd, &sequence, sizeof(sequence), 0) == sizeof(sequence);
}

static enum henge_status run_sync(const struct job *job) {
    struct storage *storage = job->context;
    char *error = NULL;
    if (failure_of(storage) == HENGE_OK) {
        rocksdb_flush_wal(storage->db, true, &error);
    }
    const enum henge_status status = note_failure(storage, error);
    if (status == HENGE_OK) {
        (void)record_synced(storage); /* otherwise the earlier bound stays */
    }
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

/* --- Opening --- */
static uint32_t share(uint32_t total, uint32_t shards, uint32_t least) {
    return total / shards > least ? total / shards : least;
}

/* The tables get at most a quarter of the process's descriptors. */
static uint32_t open_files_max(uint32_t shards) {
    const long quarter = sysconf(_SC_OPEN_MAX) / 4;
    return share(quarter < OPEN_FILES ? (uint32_t)quarter : OPEN_FILES, shards, SHARD_FILES_MIN);
}

uint32_t storage_descriptors(uint32_t shards) {
    return open_files_max(shards) + UNCACHED_FILES;
}

static rocksdb_t *open_database(const char *directory, uint32_t shards) {
    char text[1024];
    char *error = NULL;
    snprintf(text, sizeof(text),
             "create_if_missing=true; keep_log_file_num=4; allow_fallocate=false;"
             /* RocksDB 7.8 aborts if it logs to a full disk. Errors still reach the callers. */
             "info_log_level=HEADER_LEVEL;"
             /* Buffer the WAL in memory, so that only the syncer makes system calls for it. */
             "manual_wal_flush=true;"
             /* The default mode would silently drop the synced writes after a damaged one. */
             "wal_recovery_mode=kTolerateCorruptedTailRecords;"
             "track_and_verify_wals_in_manifest=true;"
             /* A sync covers only the new WAL, so recovery must sync what a killed process left. */
             "avoid_flush_during_recovery=false;"
             /* Each part of a sharded table cache would round its share of max_open_files up. */
             "table_cache_numshardbits=0;"
             /* Write back new tables gradually, so that a WAL sync does not queue behind one. */
             "bytes_per_sync=1M; level_compaction_dynamic_level_bytes=true;"
             "write_buffer_size=%uM; max_write_buffer_number=3; max_open_files=%u;"
             "block_based_table_factory={block_cache=%uM; filter_policy=bloomfilter:10:false}",
             share(MEMTABLE_MB, shards, SHARD_MB_MIN), open_files_max(shards),
             share(CACHE_MB, shards, SHARD_MB_MIN));
    rocksdb_options_t *defaults = rocksdb_options_create();
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_get_options_from_string(defaults, text, options, &error);
    /* All databases share the pool of compaction threads, which this enlarges. */
    rocksdb_options_increase_parallelism(options, (int)shards + 1);
    rocksdb_t *db = error == NULL ? rocksdb_open(options, directory, &error) : NULL;
    rocksdb_options_destroy(options);
    rocksdb_options_destroy(defaults);
    return status_of(error) == HENGE_OK ? db : NULL;
}

/* RocksDB syncs the files in its directory, but not the entry of the directory itself. */
static bool sync_parent(const char *directory) {
    const int self = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int parent = self < 0 ? -1 : openat(self, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool is_synced = parent >= 0 && fsync(parent) == 0;
    if (!is_synced) {
        fprintf(stderr, "rocks: cannot sync the parent of %s: %s\n", directory, strerror(errno));
    }
    if (parent >= 0) {
        close(parent);
    }
    if (self >= 0) {
        close(self);
    }
    return is_synced;
}

static bool has_synced_writes(struct storage *storage, const char *directory) {
    char path[PATH_MAX];
    uint64_t sequence = 0;
    snprintf(path, sizeof(path), "%s/SYNCED", directory);
    storage->synced_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (storage->synced_fd < 0 || pread(storage->synced_fd, &sequence, sizeof(sequence), 0) < 0) {
        fprintf(stderr, "rocks: cannot read %s: %s\n", path, strerror(errno));
        return false;
    }
    if (rocksdb_get_latest_sequence_number(storage->db) < sequence) {
        fprintf(
            stderr,
            "rocks: %s lacks acknowledged writes, because a write-ahead log (*.log) was deleted or "
            "truncated. Move the contents of the data directory aside, and restart\n",
            directory);
        return false;
    }
    return true;
}

/* Leaves `out` unchanged if the key is absent. */
static bool load(struct storage *storage, const char *key, void *out, size_t out_bytes) {
    char *error = NULL;
    size_t size = 0;
    char *found = rocksdb_get(storage->db, storage->reads, key, 1, &size, &error);
    const enum henge_status status =
        found != NULL && size != out_bytes ? malformed() : status_of(error);
    if (found != NULL && status == HENGE_OK) {
        memcpy(out, found, size);
    }
    rocksdb_free(found);
    return status == HENGE_OK;
}

static void release(struct storage *storage) {
    if (storage->db != NULL) {
        rocksdb_close(storage->db);
    }
    if (storage->synced_fd >= 0) {
        close(storage->synced_fd);
    }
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
            return true;
        }
        helper_stop(&storage->syncer);
    }
    fprintf(stderr, "rocks: cannot start a thread; check the limits on threads and open files\n");
    return false;
}

bool storage_open(const char *directory, uint32_t shards, struct henge_storage *storage_out) {
    struct storage *storage = allocate(sizeof(*storage));
    storage->synced_fd = -1;
    storage->reads = rocksdb_readoptions_create();
    storage->writes = rocksdb_writeoptions_create();
    storage->writes_without_stall = rocksdb_writeoptions_create();
    rocksdb_writeoptions_set_no_slowdown(storage->writes_without_stall, true);
    storage->batch = rocksdb_writebatch_wi_create(0, true);
    storage->db = open_database(directory, shards);
    *storage_out = (struct henge_storage){.size_bytes = sizeof(*storage_out),
                                          .context = storage,
                                          .get = get,
                                          .scan = scan,
                                          .merge = merge,
                                          .remove = erase,
                                          .save = save,
                                          .sync = begin_sync};
    if (storage->db == NULL || !sync_parent(directory) || !has_synced_writes(storage, directory) ||
        !load(storage, state_key, &storage_out->state, sizeof(storage_out->state)) ||
        !load(storage, totals_key, &storage->totals, sizeof(storage->totals)) ||
        !start_helpers(storage)) {
        release(storage);
        return false;
    }
    publish_totals(storage);
    return true;
}

void storage_close(void *context) {
    struct storage *storage = context;
    helper_stop(&storage->scanner);
    helper_stop(&storage->syncer);
    release(storage);
}
