/* batch.h - turns the records of a merge or a remove into the entries of one atomic write.
 *
 * The records are sorted, which makes their insertion into the memtable cheaper. It also puts the
 * versions of a key next to each other. Only the newest of them matters, so no lookup has to see
 * the batch itself. Only the thread that has the write in flight uses it. */
#ifndef REPLICATION_SERVERS_ROCKS_BATCH_H
#define REPLICATION_SERVERS_ROCKS_BATCH_H

#include "replication/servers/rocks/reads.h"
#include "replication/servers/rocks/space.h"

struct batch {
    rocksdb_writebatch_t *entries;
    struct storage_totals change; /* of the totals */
    struct sizes sizes;           /* as they will be once the write has succeeded */
    bool is_scan_due;             /* for `sizes`; the worker leaves that to a reader */
    bool removes;
    const struct henge_record **records; /* sorted */
    size_t next, count;
    struct reads *reads; /* these two are notified of the changes */
    struct space *space;
};

void batch_open(struct batch *batch, struct reads *reads, struct space *space, size_t sizes_bytes);
void batch_close(struct batch *batch);

void batch_begin(struct batch *batch, const struct henge_record *records, size_t count,
                 bool removes, uint64_t stored_keys);
void batch_scan_if_due(struct batch *batch, rocksdb_t *db); /* before the first record is added */
const struct henge_record *batch_next(const struct batch *batch); /* NULL after the last */
/* Adds the next record. `old` is the header that the index has for its key, or NULL. */
void batch_add(struct batch *batch, const struct header *old);
bool batch_add_blindly(struct batch *batch); /* the same, if that needs no lookup */
void batch_end(struct batch *batch);         /* empties it */
#endif
