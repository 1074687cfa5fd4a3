/* replication/lib/topology/coordinator/changes/withdrawal.h - decides when an abort has succeeded.
 *
 * Callers may destroy the joiners as soon as an abort succeeds, but steps may already have given
 * them partitions. That is harmless where the other owners are a majority, so the request lasts
 * only until that holds everywhere. With one joiner and three healthy replicas, it always does. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_WITHDRAWAL_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_WITHDRAWAL_H

#include "core/managed/record/topology_record.h"
#include "henge/topology.h"

/* All zero if the request has nothing to wait for. */
struct withdrawal {
    char (*joiners)[HENGE_NAME_BYTES]; /* that own partitions in the abort's epoch; sorted */
    uint32_t count;
    bool has_joined; /* some join had already ended, which the abort does not undo */
};

/* Replaces the withdrawal with that of an abort, which turns `before` into `after`. Returns false,
 * and leaves it unchanged, if out of memory. */
bool withdrawal_begin(struct withdrawal *withdrawal, struct memory *memory,
                      const struct topology_record *before, const struct topology_record *after);
void withdrawal_release(struct withdrawal *withdrawal, struct memory *memory);

/* `record` is the abort's epoch or a later one. Returns HENGE_OK if no quorum depends on the
 * joiners. Otherwise it returns HENGE_BUSY, or HENGE_TIMEOUT if waiting is futile. In each case,
 * the reason says what the caller must still do, if anything. */
enum henge_status withdrawal_check(const struct withdrawal *withdrawal, struct memory *memory,
                                   const struct topology_record *record,
                                   char reason_out[HENGE_REASON_BYTES]);

/* Writes which aborted joiners still hold data in this record, or "" if none does. */
void withdrawal_describe(const struct topology_record *record, char text_out[HENGE_REASON_BYTES]);

#endif
