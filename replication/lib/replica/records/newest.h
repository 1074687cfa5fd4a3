/* replication/lib/replica/records/newest.h - proves that a record is newer than any that the
 * storage has for its key, so that a merge need not read the old one (henge_record.is_newest).
 *
 * A stored record comes from one of two sources:
 *
 *   This run       Every merge passes through newest_mark, whether it is a write, a relayed write
 *                  or a copy. That raises the bound of the key's stripe before the engine sees the
 *                  record, and nothing lowers it. So failed writes and rollbacks do not matter.
 *   Earlier runs   Their versions are from before the epoch that records this run, because that
 *                  epoch did not exist yet. Data from before replication is older still.
 *
 * Each primary's versions increase, but those of different primaries are in no order. So a stripe
 * is a range of hashes, most of which have one primary. Only the shard's thread calls this. */
#ifndef REPLICATION_LIB_REPLICA_RECORDS_NEWEST_H
#define REPLICATION_LIB_REPLICA_RECORDS_NEWEST_H

#include "replication/lib/replica/wire/wire.h"

enum { NEWEST_STRIPE_BITS = 12 };

struct newest {
    struct henge_record_version bounds[1 << NEWEST_STRIPE_BITS];
};

/* `run_epoch` is 0 until an epoch records this run. A merge that is repeated may have been executed
 * in part, so it is marked again, which clears its hints. */
static inline void newest_mark(struct newest *newest, uint64_t run_epoch,
                               struct henge_record *records, size_t count) {
    for (struct henge_record *record = records; record < records + count; record++) {
        struct henge_record_version *bound =
            &newest->bounds[record->hash >> (64 - NEWEST_STRIPE_BITS)];
        const bool is_newer = henge_record_version_is_newer(record->version, *bound);
        record->is_newest =
            is_newer && run_epoch != 0 && version_epoch(record->version) >= run_epoch;
        *bound = is_newer ? record->version : *bound;
    }
}

#endif
