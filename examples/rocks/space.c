/* space.c - see space.h. */
#include "examples/rocks/space.h"

#include <stdlib.h>
#include <sys/statvfs.h>

/* A compaction rewrites the whole shard, so it must gain a part of the shard's size, and a part of
 * its share of the free space. The second condition spares a disk that has plenty. */
enum { GAIN_PER_STORED = 64, GAIN_PER_FREE = 4 };
/* Earlier deletions are unknown at a start. Assuming some costs one compaction on a full disk. */
enum { ASSUMED_GAIN_PER_STORED = 16 };
enum { METADATA_BYTES = 256 << 10 }; /* the manifest, options and info log that an open writes */

static uint64_t property(rocksdb_t *db, const char *name) {
    char *text = rocksdb_property_value(db, name);
    const uint64_t value = text != NULL ? strtoull(text, NULL, 10) : 0;
    rocksdb_free(text);
    return value;
}

static uint64_t smaller(uint64_t one, uint64_t other) {
    return one < other ? one : other;
}

/* Returns whether it has succeeded. A manual compaction has no result, but a flush fails if an
 * earlier error has stopped the database, and new errors are counted. */
static bool compact(const struct database *database) {
    rocksdb_t *db = database->db;
    rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_exclusive_manual_compaction(options, false);
    const uint64_t errors = property(db, "rocksdb.background-errors");
    char *error = NULL;
    rocksdb_flush(db, flush, &error);
    if (error == NULL) {
        rocksdb_compact_range_opt(db, options, NULL, 0, NULL, 0);
    }
    const bool is_done = error == NULL && !database->is_contended &&
                         property(db, "rocksdb.background-errors") == errors;
    rocksdb_free(error); /* the next write reports it */
    rocksdb_compactoptions_destroy(options);
    rocksdb_flushoptions_destroy(flush);
    return is_done;
}

static enum henge_status run_compaction(const struct job *job) {
    struct space *space = job->context;
    if (database_acquire(space->database)) {
        const uint64_t garbage_bytes = space->garbage_bytes;
        if (!space->database->is_read_only && !space->database->is_paused &&
            compact(space->database)) {
            space->garbage_bytes -= garbage_bytes;
        }
        database_release(space->database);
    }
    space->is_compacting = false;
    return HENGE_OK;
}

static void compact_if_worthwhile(struct space *space, uint64_t record_bytes, uint64_t free_bytes) {
    const uint64_t garbage_bytes = space->garbage_bytes;
    const double gain = (double)garbage_bytes / (double)(garbage_bytes + record_bytes + 1);
    if (!space->is_compacting && gain * GAIN_PER_STORED > 1 &&
        gain * (double)space->stored_bytes * GAIN_PER_FREE * space->database->shards >
            (double)free_bytes) {
        space->is_compacting = true;
        helper_submit(&space->compactor, (struct job){.run = run_compaction, .context = space});
    }
}

/* A flush or a compaction writes its output before it deletes its input. One compaction takes all
 * of level 0, however many tables have piled up there. */
static void measure(struct space *space, const struct database *database) {
    const uint64_t flushed = property(database->db, "rocksdb.num-files-at-level0");
    space->stored_bytes = property(database->db, "rocksdb.live-sst-files-size") +
                          property(database->db, "rocksdb.cur-size-all-mem-tables");
    space->reserve_bytes =
        METADATA_BYTES +
        smaller(space->stored_bytes, (MEMTABLES + flushed) * database->memtable_bytes +
                                         COMPACTION_TABLES * database->table_bytes);
}

void space_measure(struct space *space, uint64_t record_bytes, struct henge_space *total) {
    struct database *database = space->database;
    if (pthread_rwlock_tryrdlock(&database->lock) == 0) {
        if (database->db != NULL) {
            measure(space, database);
        }
        database_release(database);
    }
    total->stored_bytes += space->stored_bytes;
    total->free_bytes -= smaller(total->free_bytes, space->reserve_bytes);
    compact_if_worthwhile(space, record_bytes, total->free_bytes);
}

bool space_allows_reopen(const struct database *database) {
    struct statvfs disk;
    return database->db == NULL || statvfs(database->directory, &disk) != 0 ||
           (uint64_t)disk.f_bavail * disk.f_frsize >
               METADATA_BYTES + property(database->db, "rocksdb.cur-size-all-mem-tables");
}

bool space_start(struct space *space, struct database *database, uint64_t record_bytes) {
    space->database = database;
    space->garbage_bytes = record_bytes / ASSUMED_GAIN_PER_STORED + 1;
    return helper_start(&space->compactor, "rocks-compact");
}

void space_stop(struct space *space) {
    helper_stop(&space->compactor);
}
