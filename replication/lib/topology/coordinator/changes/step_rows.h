/* replication/lib/topology/coordinator/changes/step_rows.h - decides whether one partition can move
 * now.
 *
 * It reads a draft's tables by roster index, so the roster must not change while it is open. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_STEP_ROWS_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_STEP_ROWS_H

#include "core/managed/record/quorum.h"
#include "replication/lib/topology/coordinator/draft/draft.h"
#include "replication/lib/topology/coordinator/rings/table_rows.h"

/* A member's part in a step. */
struct party {
    struct watch *watch; /* NULL if the draft has added it */
    bool can_receive;    /* it votes, and is not late */
    bool is_full;        /* it has stopped copying for lack of space */

    /* Zero at first, for the caller's use. */
    uint32_t gains, losses; /* partitions */
    uint32_t quota, taken;  /* partitions */
    uint32_t served;        /* partitions that others copy from it */
    bool has_arrived, is_blocked, is_vacating, may_stand_in;
};

struct step_rows {
    const struct draft *draft;
    struct party *parties; /* by roster index */
    uint16_t *index_of_id;
    uint8_t *voting, *reliable, *running; /* enum owner_state, by roster index */
    size_t bytes;
};

/* A partition's owners before and after a move, by enum henge_ring_which. */
struct row_move {
    struct owner_list owners[2];
    struct owner_list gainers;
};

enum row_outlook {
    ROW_READY = 0,
    ROW_BLOCKED, /* it lacks a receiver or sources, so the move would wait */
    ROW_HARMFUL  /* the move would cost it its quorum, or a receiver is out of space */
};

/* `is_cautious` is as in quorums_member_states. Returns false if out of memory. */
bool step_rows_open(struct step_rows *rows, const struct draft *draft, bool is_cautious);
void step_rows_close(struct step_rows *rows);

/* Copies the draft's current table into a buffer of its watches, with as many partitions as `like`.
 * The copy lasts until the next call for that ring. Returns NULL if out of memory. */
const struct topology_table *step_table_copy(const struct draft *draft, enum henge_ring_which which,
                                             const struct topology_table *like);

/* Returns the move of a partition from the draft's current table to the table `to`. */
struct row_move step_rows_move(const struct step_rows *rows, const struct topology_table *to,
                               uint32_t partition);
enum row_outlook step_rows_outlook(const struct step_rows *rows, const struct row_move *move);

#endif
