/* database.c - see database.h.
 *
 * RocksDB cannot tell that its newest WAL was deleted or truncated. So the file SYNCED holds the
 * sequence number of a recent sync, and its complement in case one of the two is damaged. It is
 * only a lower bound, so a sync does not wait for it.
 *
 * The block cache is divided among the shards, down to 8 MiB each, and so is the size of a
 * memtable, within 8 to 64 MiB. A memtable can exceed its size by one batch. Writes that outrun
 * flushes or compactions stall, and henge then applies backpressure, so memory does not grow with
 * the load. On a disk with less than 25 GiB per shard, tables and memtables are made smaller to
 * fit.
 *
 * A start replays the WALs and the manifest, and opens other tables only as they are needed. So it
 * depends on KV_MEMTABLE_MB, but hardly on the size of the data. */
#include "replication/servers/rocks/database.h"

#include "replication/admin/replica_server/directory.h"
#include "replication/servers/frontend/support/log.h"
#include "replication/servers/frontend/support/remedy.h"
#include "replication/servers/frontend/frontend.h"
#include "replication/servers/rocks/logs.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { OPEN_FILES = 1024 }; /* for all shards together */
enum { SHARD_MB_MIN = 8, SHARD_FILES_MIN = 20 };
/* A disk holds at least this many tables per shard, so that compactions need a tenth of it. */
enum { TABLES_PER_DISK = 400, TABLE_BYTES_MIN = 64 << 10, TABLE_BYTES_MAX = 64 << 20 };
/* An open replays the manifest, which is the history of the tables since it was last rewritten. */
enum { MANIFEST_BYTES_MAX = 16 << 20 };
enum { SMALL_DISK_LEVEL0_FILES = 16 };
/* RocksDB's defaults: the WAL's buffer, and the most that a memtable allocates at a time. */
enum { WAL_BUFFER_BYTES = 1 << 20, ARENA_BLOCK_BYTES = 1 << 20, ARENA_BLOCKS_MIN = 8 };

/* --- Errors --- */
#define FREE_SPACE "Free space on the disk or enlarge it; delete none of these files"

/* The C API has no error codes, so errors are recognized by their text. The first match applies. */
static const struct error_class {
    const char *text;
    enum henge_status status;
    const char *remedy; /* NULL: that for damage */
} error_classes[] = {
    {"No space left", HENGE_FULL, FREE_SPACE},
    {"quota exceeded", HENGE_FULL, FREE_SPACE},
    {"File too large", HENGE_FULL, "Raise `ulimit -f`, and restart"},
    {"Read-only file system", HENGE_SYSTEM, "Check the disk, remount it read-write, and restart"},
    {"Permission denied", HENGE_SYSTEM, "Give this user access to the files, and restart"},
    {"Too many open files", HENGE_SYSTEM, "Raise `ulimit -n`, and restart"},
    {"While lock file", HENGE_SYSTEM, "Stop the other process that is using this directory"},
    {"cannot create", HENGE_SYSTEM, "Check HENGE_DATA_DIR"},
    {"Corruption", HENGE_SYSTEM, NULL},
    {"", HENGE_SYSTEM, NULL},
};

enum henge_status log_error(const char *error) {
    const struct error_class *match = error_classes;
    while (strstr(error, match->text) == NULL) {
        match++;
    }
    server_log(HENGE_LOG_ERROR, "%s. %s%s", error,
               match->text[0] == '\0' ? "Check the disk. If files are damaged or missing: " : "",
               match->remedy != NULL ? match->remedy : remedy_for_damage());
    return match->status;
}

enum henge_status status_of(char *error) {
    const enum henge_status status = error != NULL ? log_error(error) : HENGE_OK;
    rocksdb_free(error);
    return status;
}

enum henge_status malformed(void) {
    server_log(HENGE_LOG_ERROR, "the database has an entry that this program has not written");
    return HENGE_SYSTEM;
}

/* --- Options --- */
uint32_t database_share(uint32_t total, uint32_t shards, uint32_t least) {
    return total / shards > least ? total / shards : least;
}

/* The tables get at most a quarter of the process's descriptors. */
uint32_t database_open_files_max(uint32_t shards) {
    const long quarter = sysconf(_SC_OPEN_MAX) / 4;
    return database_share(quarter < OPEN_FILES ? (uint32_t)quarter : OPEN_FILES, shards,
                          SHARD_FILES_MIN);
}

static void choose_sizes(struct database *database) {
    struct statvfs disk;
    uint64_t bytes = TABLE_BYTES_MAX;
    if (statvfs(database->directory, &disk) == 0 && disk.f_blocks > 0) {
        bytes = (uint64_t)disk.f_blocks * disk.f_frsize / TABLES_PER_DISK / database->sizing.shards;
    }
    if (bytes > TABLE_BYTES_MAX) {
        bytes = TABLE_BYTES_MAX;
    } else if (bytes < TABLE_BYTES_MIN) {
        bytes = TABLE_BYTES_MIN;
    }
    const uint64_t memory = (uint64_t)database_share(database->sizing.memtable_mb,
                                                     database->sizing.shards, SHARD_MB_MIN)
                            << 20;
    database->table_bytes = bytes;
    database->memtable_bytes = bytes < memory ? bytes : memory;
}

rocksdb_options_t *database_options(const struct database *database, char **error) {
    const uint64_t manifest_bytes = 4 * database->table_bytes;
    char text[2048];
    snprintf(text, sizeof(text),
             "create_if_missing=true; keep_log_file_num=4; allow_fallocate=false;"
             /* RocksDB 7.8 aborts if it logs to a full disk. Errors still reach the callers. */
             "info_log_level=HEADER_LEVEL;"
             /* Buffer the WAL in memory, so that only the syncer makes system calls for it. */
             "manual_wal_flush=true;"
             /* The default mode would silently drop the synced writes after a damaged one. */
             "wal_recovery_mode=kTolerateCorruptedTailRecords;"
             "track_and_verify_wals_in_manifest=true;"
             /* A sync covers only the new WAL, so recovery must rewrite what it finds in the old
              * ones, which may be only in the page cache. */
             "avoid_flush_during_recovery=false;"
             /* Otherwise a lookup that misses the cache would search the memtables twice. */
             "memtable_whole_key_filtering=true; memtable_prefix_bloom_size_ratio=0.02;"
             /* Otherwise the last read of an obsolete memtable also frees it. */
             "avoid_unnecessary_blocking_io=true;"
             /* Each part of a sharded table cache would round its share of max_open_files up. */
             "table_cache_numshardbits=0;"
             /* Write back new tables gradually, so that a WAL sync does not queue behind one. */
             "bytes_per_sync=1M; level_compaction_dynamic_level_bytes=true;"
             "write_buffer_size=%" PRIu64 "; max_write_buffer_number=%d; max_open_files=%u;"
             "target_file_size_base=%" PRIu64 "; max_bytes_for_level_base=%" PRIu64 ";"
             "max_compaction_bytes=%" PRIu64 "; max_manifest_file_size=%" PRIu64 ";"
             "block_based_table_factory={block_cache=%uM; filter_policy=bloomfilter:10:false}",
             database->memtable_bytes, MEMTABLES, database_open_files_max(database->sizing.shards),
             database->table_bytes, BASE_LEVEL_TABLES * database->table_bytes,
             COMPACTION_TABLES * database->table_bytes,
             manifest_bytes < MANIFEST_BYTES_MAX ? manifest_bytes : MANIFEST_BYTES_MAX,
             database_share(database->sizing.cache_mb, database->sizing.shards, SHARD_MB_MIN));
    rocksdb_options_t *defaults = rocksdb_options_create();
    rocksdb_options_t *options = rocksdb_options_create();
    /* A table with a blanked block (block.h) has fewer entries than it declares. The versions of
     * RocksDB that do not know this option do not count them. */
    char *unknown = NULL;
    rocksdb_get_options_from_string(defaults, "compaction_verify_record_count=false", defaults,
                                    &unknown);
    rocksdb_free(unknown);
    rocksdb_get_options_from_string(defaults, text, options, error);
    rocksdb_options_destroy(defaults);
    /* All databases share the pool of compaction threads, which this enlarges. */
    rocksdb_options_increase_parallelism(options, (int)database->sizing.shards + 1);
    /* A compaction of level 0 rewrites the whole base level, which swells if level 0 always has
     * priority. With this trigger it has less, and is still compacted once it is large enough. */
    if (database->table_bytes < TABLE_BYTES_MAX) {
        rocksdb_options_set_level0_file_num_compaction_trigger(options, SMALL_DISK_LEVEL0_FILES);
    }
    /* Each database gets one of those threads, so that the space for its compactions is bounded. */
    rocksdb_options_set_max_background_compactions(options, 1);
    rocksdb_options_set_max_background_flushes(
        options, (int)database_share(database->sizing.shards + 1, 4, 1));
    return options;
}

/* --- Syncing --- */
static bool record_synced(const struct database *database) {
    const uint64_t sequence = rocksdb_get_latest_sequence_number(database->db);
    const uint64_t copies[] = {sequence, ~sequence};
    return pwrite(database->synced_fd, copies, sizeof(copies), 0) == sizeof(copies);
}

enum henge_status database_sync(struct database *database) {
    char *error = NULL;
    rocksdb_flush_wal(database->db, true, &error);
    /* A flush has failed to write the WAL. Only a write, even an empty one, returns the cause. */
    if (error != NULL && strstr(error, "Seen error") != NULL) {
        rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
        rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
        rocksdb_write(database->db, options, batch, &error);
        rocksdb_writebatch_destroy(batch);
        rocksdb_writeoptions_destroy(options);
    }
    if (error == NULL && record_synced(database)) { /* otherwise the earlier bound stays */
        (void)sync_file_range(database->synced_fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    }
    return status_of(error);
}

/* A write that overflows the WAL's buffer writes it out, and the first one after the memtable has
 * filled up creates the next WAL. A memtable is full once its last block is allocated. */
int64_t database_buffer_bytes(const struct database *database) {
    const uint64_t part = database->memtable_bytes / ARENA_BLOCKS_MIN;
    const uint64_t limit =
        database->memtable_bytes - 2 * (part < ARENA_BLOCK_BYTES ? part : ARENA_BLOCK_BYTES);
    uint64_t used = 0;
    if (rocksdb_property_int(database->db, "rocksdb.cur-size-active-mem-table", &used) != 0 ||
        used >= limit) {
        return 0;
    }
    return limit - used < WAL_BUFFER_BYTES ? (int64_t)(limit - used) : WAL_BUFFER_BYTES;
}

static bool has_synced_writes(const struct database *database, rocksdb_t *db) {
    uint64_t copies[2] = {0}; /* an older file has only the first */
    if (pread(database->synced_fd, copies, sizeof(copies), 0) < 0) {
        server_log(HENGE_LOG_ERROR, "cannot read %s/SYNCED: %s", database->directory,
                   strerror(errno));
        return false;
    }
    const uint64_t sequence = rocksdb_get_latest_sequence_number(db);
    if (sequence < copies[0] && sequence < ~copies[1]) {
        server_log(HENGE_LOG_ERROR,
                   "%s lacks acknowledged writes, because a write-ahead log (*.log) was "
                   "damaged, truncated or deleted. %s",
                   database->directory, remedy_for_damage());
        return false;
    }
    return true;
}

/* --- Opening --- */
static enum henge_status open_checked(const struct database *database,
                                      const rocksdb_options_t *options, bool is_writable,
                                      rocksdb_t **db_out) {
    char *error = NULL;
    rocksdb_t *db = is_writable
                        ? rocksdb_open(options, database->directory, &error)
                        : rocksdb_open_for_read_only(options, database->directory, false, &error);
    if (error == NULL && !has_synced_writes(database, db)) {
        rocksdb_close(db);
        return HENGE_SYSTEM;
    }
    *db_out = db;
    return status_of(error);
}

static enum henge_status recover(struct database *database, bool is_writable, bool is_paused) {
    const enum log_state logs = logs_inspect(database->directory);
    if (logs == LOG_FLIPPED_LENGTH) {
        return log_error("Corruption: a write-ahead log or manifest has a damaged record length");
    }
    char *error = NULL;
    rocksdb_options_t *options = database_options(database, &error);
    enum henge_status status = status_of(error);
    rocksdb_options_set_disable_auto_compactions(options, is_paused);
    if (logs == LOG_TORN) {
        rocksdb_options_set_wal_recovery_mode(options, rocksdb_point_in_time_recovery);
    }
    /* Recovery deletes what follows the tear, so first make sure that none of it was synced. */
    if (status == HENGE_OK && logs == LOG_TORN && is_writable) {
        rocksdb_t *trial = NULL;
        status = open_checked(database, options, false, &trial);
        if (status == HENGE_OK) {
            rocksdb_close(trial);
        }
    }
    if (status == HENGE_OK) {
        status = open_checked(database, options, is_writable, &database->db);
    }
    rocksdb_options_destroy(options);
    return status;
}

static bool open_synced(struct database *database) {
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s/SYNCED", database->directory);
    /* RocksDB's files are world-readable, so it is the directory that keeps a new store private. */
    const int directory_fd = directory_open(database->directory);
    const bool has_directory = directory_fd >= 0 && close(directory_fd) == 0;
    database->synced_fd = has_directory ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644) : -1;
    if (database->synced_fd < 0) {
        char text[PATH_MAX + 128];
        snprintf(text, sizeof(text), "cannot %s %s: %s", has_directory ? "open" : "create",
                 has_directory ? path : database->directory, strerror(errno));
        log_error(text);
    }
    return database->synced_fd >= 0;
}

bool database_open(struct database *database, const char *directory, struct sizing sizing) {
    *database = (struct database){.lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP,
                                  .directory = allocate(strlen(directory) + 1),
                                  .sizing = sizing};
    memcpy(database->directory, directory, strlen(directory) + 1);
    if (!open_synced(database)) {
        return false;
    }
    choose_sizes(database);
    if (recover(database, true, false) != HENGE_OK) {
        return false;
    }
    if (record_synced(database)) { /* allocates its block, which writeback alone does not persist */
        (void)fdatasync(database->synced_fd);
    }
    return true;
}

void database_close(struct database *database) {
    if (database->db != NULL) {
        rocksdb_close(database->db);
    }
    if (database->synced_fd >= 0) {
        close(database->synced_fd);
    }
    free(database->directory);
}

enum henge_status database_load(const struct database *database, const char *key, void *out,
                                size_t bytes) {
    char *error = NULL;
    size_t size = 0;
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    char *found = rocksdb_get(database->db, options, key, strlen(key), &size, &error);
    rocksdb_readoptions_destroy(options);
    const enum henge_status status =
        found != NULL && size != bytes ? malformed() : status_of(error);
    if (found != NULL && status == HENGE_OK) {
        memcpy(out, found, size);
    }
    const bool is_absent = found == NULL && status == HENGE_OK;
    rocksdb_free(found);
    return is_absent ? HENGE_NOT_FOUND : status;
}

/* --- Reopening --- */
static bool keep_if_open(struct database *database) {
    if (database->db == NULL) {
        database_release(database);
        return false;
    }
    return true;
}

bool database_acquire(struct database *database) {
    pthread_rwlock_rdlock(&database->lock);
    return keep_if_open(database);
}

bool database_try_acquire(struct database *database) {
    return pthread_rwlock_tryrdlock(&database->lock) == 0 && keep_if_open(database);
}

void database_release(struct database *database) {
    pthread_rwlock_unlock(&database->lock);
}

static void lock_exclusively(struct database *database) {
    database->is_contended = true;
    if (!database->is_read_only) {
        rocksdb_disable_manual_compaction(database->db);
    }
    pthread_rwlock_wrlock(&database->lock);
    database->is_contended = false;
}

void database_await_readers(struct database *database) {
    lock_exclusively(database);
    rocksdb_enable_manual_compaction(database->db);
    database_release(database);
}

enum henge_status database_reopen(struct database *database) {
    lock_exclusively(database);
    if (database->db != NULL) {
        rocksdb_close(database->db);
        database->db = NULL;
    }
    const enum henge_status status = recover(database, true, true);
    database->is_read_only = status != HENGE_OK;
    database->is_paused = status == HENGE_OK;
    if (database->is_read_only) {
        (void)recover(database, false, true);
    }
    database_release(database);
    return status;
}

void database_resume(struct database *database) {
    const char *const name = "disable_auto_compactions", *const value = "false";
    char *error = NULL;
    if (database->is_paused) {
        rocksdb_set_options(database->db, 1, &name, &value, &error);
        database->is_paused = false;
    }
    (void)status_of(error); /* the option applies even if it could not be saved */
}
