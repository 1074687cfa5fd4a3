/* replication/lib/topology/coordinator/changes/step_choice.h - chooses the partitions that the next
 * step moves.
 *
 * A step has the first of these kinds of moves that exists, up to each receiver's quota (pace.h),
 * which also limits its sources:
 *
 *   1. Repairs, which replace an owner that has failed. The fewest live copies go first.
 *   2. Other moves toward the target that can proceed.
 *   3. Detours that let a member finish although another receiver is unavailable.
 *   4. Moves that have to wait for a member, so that they start as soon as it returns.
 *
 * Such a move costs its partition a spare vote while it waits. So one that only evens out the load
 * is postponed instead, and the change can end without it. The same applies if its receiver is
 * full.
 *
 * It never has a move that would cost a partition its quorum. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_STEP_CHOICE_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_STEP_CHOICE_H

#include "replication/lib/topology/coordinator/changes/step_rows.h"

struct step_choice {
    const struct topology_table *table; /* the next table; see step_table_copy */
    bool is_at_target;                  /* the current table is the target */
    bool is_postponed;                  /* every remaining move is */
    bool has_moves, can_proceed;
    bool has_new_receiver; /* one that the base's step lacks */
    uint32_t remaining;    /* copies of partitions that later steps have to make */
};

/* Sets each party's gains and losses on the whole way to the target. Returns false if out of
 * memory. */
bool step_choose(struct step_rows *rows, const struct topology_table *target,
                 struct step_choice *choice_out);

#endif
