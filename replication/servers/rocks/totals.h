/* totals.h - the number and the size of a shard's records, which every write stores with them.
 *
 * A damaged block of the index loses records that can no longer be counted. Reading the whole index
 * would block the shard for too long, so the totals stay too high until a background thread has
 * counted again. Its result is a correction, which the next write stores. If it meets more damage
 * instead, the next write reports that, and the count is repeated once it has been healed. */
#ifndef REPLICATION_SERVERS_ROCKS_TOTALS_H
#define REPLICATION_SERVERS_ROCKS_TOTALS_H

#include "replication/servers/rocks/database.h"
#include "replication/servers/rocks/format.h"
#include "replication/servers/rocks/helper.h"

struct totals {
    struct database *database;
    /* Only for the thread that has the write in flight: */
    struct stored_totals next;
    bool is_correcting;
    bool is_marked; /* the database has FORMAT_MARK */
    /* The table at which a count has failed, or 0. The write that reports it resets this. */
    _Atomic uint64_t damaged_table;
    pthread_mutex_t lock; /* of the rest */
    struct stored_totals stored;
    struct stored_totals correction; /* to be added to that; all zeros if there is none */
    bool is_counting;
    uint64_t rested_ns; /* when the next count may begin */
};

void totals_init(struct totals *totals, struct database *database);
/* Call this after each open of the database, without a write in flight. If it fails, the totals
 * stay as they were, and are counted again. */
bool totals_load(struct totals *totals);
struct storage_totals totals_get(struct totals *totals); /* any thread */

/* Adds the entry of the totals to a write, which changes them by this much. With `has_loss`, it
 * also erases an unknown number of records. The first write marks the format as well. */
void totals_begin_write(struct totals *totals, struct storage_totals change, bool has_loss,
                        rocksdb_writebatch_t *batch);
void totals_end_write(struct totals *totals, bool has_succeeded);

static inline void mark_format(rocksdb_writebatch_t *batch) {
    rocksdb_writebatch_put(batch, OLDER_TOTALS_KEY, strlen(OLDER_TOTALS_KEY), FORMAT_MARK,
                           strlen(FORMAT_MARK));
}

/* Starts a count on `helper`, if one is needed. It does not block. */
void totals_count_if_due(struct totals *totals, struct helper *helper);
#endif
