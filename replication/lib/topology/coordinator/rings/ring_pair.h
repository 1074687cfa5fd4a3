/* replication/lib/topology/coordinator/rings/ring_pair.h - two rings built from records, and a
 * cursor over the ranges whose owners differ. A slot is an index into the roster of that ring's
 * record. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_RINGS_RING_PAIR_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_RINGS_RING_PAIR_H

#include "replication/lib/topology/coordinator/gossip/survey.h"

struct ring_pair {
    struct memory *memory;
    struct henge_ring *before, *after;
    struct henge_ring_diff_cursor moves;
};

/* One ring of `before`, and the next ring of `after`. Returns false, with nothing to release, if
 * out of memory. */
bool ring_pair_between(struct ring_pair *pair, const struct survey *survey,
                       const struct topology_record *before, enum henge_ring_which which,
                       const struct topology_record *after);
void ring_pair_release(struct ring_pair *pair);

/* The current and the next ring of a record. */
static inline bool ring_pair_of(struct ring_pair *pair, const struct survey *survey,
                                const struct topology_record *record) {
    return ring_pair_between(pair, survey, record, HENGE_RING_CURRENT, record);
}

#endif
