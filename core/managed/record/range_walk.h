/* range_walk.h - enumerates the ranges of a managed topology, with their owners in both rings.
 *
 * A range whose owners are all up and serving needs no evaluation, and in a large cluster that is
 * nearly every range. The walk can skip those without looking up their owners. It allocates
 * nothing, and any thread that holds the rings may use it. */
#ifndef CORE_MANAGED_RECORD_RANGE_WALK_H
#define CORE_MANAGED_RECORD_RANGE_WALK_H

#include "core/managed/record/quorum.h"

/* A record with its rings. */
struct record_rings {
    const struct topology_record *record;
    const struct henge_ring *current;
    const struct henge_ring *next; /* NULL: the same as the current ring */
    const uint16_t *index_by_slot; /* into the roster; NULL if slots are roster indexes */
};

/* The hashes in (after, until], which have the same owners. after == until is all of them. */
struct owned_range {
    uint64_t after, until;
    double share;                /* as a fraction of all hashes */
    struct owner_list owners[2]; /* by enum henge_ring_which */
};

struct range_walk {
    struct record_rings rings;
    const uint8_t *states;
    struct henge_ring_diff_cursor cursor;
    uint64_t healthy_until[2]; /* by ring: the cursor's `left` at its next impaired range */
    bool is_over;
};

/* Starts a clockwise walk over the ranges with an impaired owner: one that is not up, or whose
 * entry in `states` is not OWNER_SERVING. If `states` is NULL, it covers every range. The walk
 * borrows the record, the rings and the states. */
void range_walk_begin(struct range_walk *walk, const struct record_rings *rings,
                      const uint8_t *states);
/* Returns false after the last range. */
bool range_walk_next(struct range_walk *walk, struct owned_range *range_out);

#endif
