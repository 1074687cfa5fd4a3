/* ring/assignment/assignment.h - the working state of one call of partitions_assign.
 *
 * Terms: a member's *fill* is its load divided by its share. A *group* is the partitions that have
 * the same set of owners. Two members are *peers*, joined by a link, if they share a partition.
 *
 * Invariant: `load`, the lists and the links describe `rows`. Links only guide the search, so a
 * member that has too many to track still gets a valid assignment. */
#ifndef RING_ASSIGNMENT_ASSIGNMENT_H
#define RING_ASSIGNMENT_ASSIGNMENT_H

#include "ring/assignment/shares.h"

#define FULL (INT64_C(1) << 32) /* the fill of a member that has exactly its share */
#define PERMILLE (FULL / 1000)
#define NO_CELL UINT32_MAX

enum { ROW_WIDTH = HENGE_ROUTE_OWNERS_MAX, PIECES_PER_MEMBER = 10 };

struct row {
    uint16_t owners[ROW_WIDTH];
};

struct link {
    uint32_t shared;  /* partitions that both own */
    uint32_t seconds; /* those in which this member is first and the peer is second */
};

/* Replica counts, in ascending order. */
struct bounds {
    uint32_t starved; /* below this, a member has joined or gained weight */
    uint32_t lowest;  /* no move takes it below this */
    uint32_t low, share_floor, share_ceiling, high;
    uint32_t highest; /* its share plus the tolerance */
};

struct owner {
    int64_t step, primary_step; /* the fill of one replica, and of one primary */
    uint32_t load, primaries;
    uint32_t previous_load, previous_primaries; /* only with keeps_order */
    uint32_t first_cell;                        /* a cell is partition * ROW_WIDTH + position */
    uint16_t zone, peers_count;
    uint32_t piece; /* the most partitions that it receives in one move */
    uint32_t primaries_max;
    uint32_t inherited_max; /* the most primaries that it takes over from one peer */
    struct bounds bounds;
    uint16_t *peers;
    struct link *links; /* parallel to `peers` */
};

struct assignment {
    const struct partition_shares *shares;
    const uint16_t *previous; /* the caller's table */
    uint32_t partitions, replicas, width;
    uint32_t peers_max, links_capacity;
    bool is_small;        /* too few members for any to exceed peers_max */
    bool keeps_order;     /* as in struct partition_layout */
    bool has_uneven_rows; /* some rows were left above the zone quota */
    int64_t tolerance;    /* the fill above FULL that is acceptable */
    int64_t moved;        /* replicas that their owners do not have in `previous` */

    struct owner *owners; /* by member index */
    struct row *rows;
    uint64_t *group_of;  /* by partition: a hash of its set of owners */
    uint32_t *next_cell; /* by cell: the next one of the same owner */
    uint64_t *scratch;   /* one per partition, or per member if there are more */
    uint32_t *visits;    /* by member index */
    void *block;
    size_t block_bytes;
};

static inline int64_t owner_fill(const struct owner *owner) {
    return owner->load * owner->step;
}

/* Returns NULL if they are not peers. */
static inline struct link *owner_link(const struct owner *owner, uint16_t peer) {
    for (uint32_t i = 0; i < owner->peers_count; i++) {
        if (owner->peers[i] == peer) {
            return &owner->links[i];
        }
    }
    return NULL;
}

/* state.c */

/* Reads the previous table, vacating the cells that break a rule. Returns false if out of
 * memory. */
bool assignment_open(struct assignment *assignment, struct memory *memory,
                     const struct partition_layout *layout, const struct partition_shares *shares,
                     const uint16_t *previous);
/* Returns whether the rules allow the member in this cell, in place of its owner. */
bool assignment_fits(const struct assignment *assignment, uint32_t cell, uint16_t member);
/* Gives a cell to a member. The caller has removed it from its former owner's list. */
void assignment_give(struct assignment *assignment, uint32_t cell, uint16_t member);
/* Rebuilds every member's list of cells, in ascending order. */
void assignment_list_cells(struct assignment *assignment);
void assignment_sort_scratch(struct assignment *assignment, uint32_t count);

/* moves.c: decides which members own each partition. */
void assignment_move_replicas(struct assignment *assignment);
/* order.c: decides their order. */
void assignment_order_owners(struct assignment *assignment);
/* Moves owners that repeat a zone behind those that do not. */
void assignment_put_repeats_last(const struct assignment *assignment, struct row *row);
/* Makes the owner at this position the primary of a row that has been counted. */
void assignment_make_first(struct assignment *assignment, struct row *row, uint32_t position);
/* Brings each member down to its primaries_max, where that is possible. */
void assignment_shed_primaries(struct assignment *assignment);
/* keep_order.c: replaces assignment_order_owners if the layout has keeps_order. */
void assignment_keep_order(struct assignment *assignment);

#endif
