/* space.c - see space.h. */
#include "replication/servers/rocks/space.h"

#include "base/min_max.h"
#include "replication/servers/rocks/format.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>

/* A compaction rewrites the whole shard, so it must gain a part of the shard's share of the free
 * space. That spares a disk that has plenty, and never lets garbage keep a disk full. */
enum { GAIN_PER_FREE = 4 };
/* Earlier deletions are unknown at a start. Assuming some costs one compaction on a full disk. */
enum { ASSUMED_GAIN_PER_STORED = 16 };
enum { UNUSED_BYTES_PER_FILE = 2048 }; /* half of its last block */
enum { LEVELS = 7 };                   /* RocksDB's default */
enum { METADATA_BYTES = 256 << 10 };   /* the manifest, options and info log that an open writes */

static uint64_t property(rocksdb_t *db, const char *name) {
    char *text = rocksdb_property_value(db, name);
    const uint64_t value = text != NULL ? strtoull(text, NULL, 10) : 0;
    rocksdb_free(text);
    return value;
}

/* --- Reclaiming --- */
/* Returns whether it has succeeded. A manual compaction has no result, but a flush fails if an
 * earlier error has stopped the database, and new errors are counted.
 *
 * It is exclusive, because a concurrent compaction would keep its inputs from being deleted. */
static bool compact(const struct database *database, char space, uint64_t first, uint64_t last) {
    rocksdb_t *db = database->db;
    struct prefix buffer;
    const struct prefix begin = prefix_of(space, first);
    const struct slice end = prefix_after(space, last, &buffer);
    rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_exclusive_manual_compaction(options, true);
    const uint64_t errors = property(db, "rocksdb.background-errors");
    char *error = NULL;
    rocksdb_flush(db, flush, &error);
    if (error == NULL) {
        rocksdb_compact_range_opt(db, options, begin.bytes, PREFIX_BYTES, end.bytes, end.size);
    }
    const bool is_done = error == NULL && !database->is_contended &&
                         property(db, "rocksdb.background-errors") == errors;
    rocksdb_free(error); /* the next write reports it */
    rocksdb_compactoptions_destroy(options);
    rocksdb_flushoptions_destroy(flush);
    return is_done;
}

/* Proceeds in slices, so that space returns steadily, and level 0 is never neglected for long. */
static bool compact_all(const struct database *database) {
    const uint64_t slices = 1 + property(database->db, "rocksdb.live-sst-files-size") /
                                    (COMPACTION_TABLES * database->table_bytes);
    const uint64_t width = UINT64_MAX / slices;
    bool is_ok = true;
    for (uint64_t i = 0; is_ok && i < 2 * slices; i++) {
        const uint64_t slice = i % slices;
        is_ok = compact(database, i < slices ? RECORD : INDEX, slice * width,
                        slice + 1 < slices ? (slice + 1) * width : UINT64_MAX);
    }
    return is_ok;
}

static enum henge_status run_reclaim(const struct job *job) {
    struct space *space = job->context;
    if (database_acquire(space->database)) {
        const uint64_t garbage_bytes = space->garbage_bytes;
        if (!space->database->is_read_only && !space->database->is_paused &&
            compact_all(space->database)) {
            space->garbage_bytes -= garbage_bytes;
        }
        database_release(space->database);
    }
    space->is_reclaiming = false;
    return HENGE_OK;
}

static void reclaim_if_worthwhile(struct space *space, uint64_t record_bytes, uint64_t free_bytes) {
    const uint64_t garbage_bytes = space->garbage_bytes, shards = space->database->sizing.shards;
    const double gain = (double)garbage_bytes / (double)(garbage_bytes + record_bytes + 1);
    const uint64_t share = free_bytes / shards;
    if (!space->is_reclaiming && gain * (double)space->usage.stored_bytes * GAIN_PER_FREE >
                                     (double)(share - min_of(share, space->usage.reserve_bytes))) {
        space->is_reclaiming = true;
        helper_submit(&space->compactor, (struct job){.run = run_reclaim, .context = space});
    }
}

/* --- Measuring --- */
static uint64_t tables_at(rocksdb_t *db, uint64_t level) {
    char name[64];
    snprintf(name, sizeof(name), "rocksdb.num-files-at-level%" PRIu64, level);
    return property(db, name);
}

static uint64_t count_tables(rocksdb_t *db) {
    uint64_t tables = 0;
    for (uint64_t level = 0; level < LEVELS; level++) {
        tables += tables_at(db, level);
    }
    return tables;
}

/* A flush or a compaction writes its output before it deletes its input. A manual compaction adds
 * inputs until it is over the limit, so it can be twice as large. One from level 0 has no limit: it
 * takes that level and the base level below it, which both swell while compactions are behind.
 * Their tables can have twice the usual size. */
static void measure(struct space *space, const struct database *database) {
    rocksdb_t *db = database->db;
    const uint64_t top = tables_at(db, 0) + tables_at(db, property(db, "rocksdb.base-level"));
    const uint64_t tables = max_of(2 * top, (uint64_t)3 * COMPACTION_TABLES);
    const uint64_t count = count_tables(db);
    const uint64_t table_bytes =
        property(db, "rocksdb.live-sst-files-size") + count * UNUSED_BYTES_PER_FILE;
    /* A table holds at least one record, so large values make it exceed even twice its size. */
    const uint64_t usual_bytes = max_of(database->table_bytes, table_bytes / max_of(count, 1) / 2);
    const uint64_t stored = table_bytes + property(db, "rocksdb.cur-size-all-mem-tables");
    const uint64_t needed =
        min_of(stored, MEMTABLES * database->memtable_bytes + tables * usual_bytes);
    /* It may have ended after the disk was measured. */
    const bool is_compacting = property(db, "rocksdb.num-running-compactions") > 0;
    space->usage = (struct usage){stored, METADATA_BYTES + needed,
                                  is_compacting || space->was_compacting ? needed : 0};
    space->was_compacting = is_compacting;
}

void space_measure(struct space *space, uint64_t record_bytes, uint64_t free_bytes,
                   struct usage *total) {
    struct database *database = space->database;
    if (database_try_acquire(database)) {
        measure(space, database);
        database_release(database);
    }
    total->stored_bytes += space->usage.stored_bytes;
    total->reserve_bytes += space->usage.reserve_bytes;
    total->borrowed_bytes += space->usage.borrowed_bytes;
    reclaim_if_worthwhile(space, record_bytes, free_bytes);
}

/* The output of a compaction in progress must not be subtracted as well as the reserve, or puts
 * would fail whenever one runs. So the sum of the free and the stored bytes keeps its earlier value
 * as long as such output can explain the difference. */
void space_correct(struct usage total, uint64_t *usable_bytes, struct henge_space *disk) {
    const uint64_t seen = disk->free_bytes + total.stored_bytes;
    *usable_bytes = max_of(seen, min_of(*usable_bytes, seen + total.borrowed_bytes));
    const uint64_t taken = total.stored_bytes + total.reserve_bytes;
    disk->stored_bytes = total.stored_bytes;
    disk->free_bytes = max_of(*usable_bytes, taken) - taken;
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
    return helper_start(&space->compactor, "rocks-compact", 1);
}

void space_stop(struct space *space) {
    helper_stop(&space->compactor);
}
