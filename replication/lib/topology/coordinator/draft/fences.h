/* replication/lib/topology/coordinator/draft/fences.h - raises the fences of the ranges that an
 * epoch affects.
 *
 * A range is affected if its owners differ between the current and the next ring when that next
 * ring is published, made current or withdrawn, or if one of its owners has lost its disk. The
 * fences of all other ranges stay as they are, so requests for them are not rejected. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_FENCES_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_FENCES_H

#include "replication/lib/topology/coordinator/gossip/survey.h"

struct fences {
    struct topology_fence *all;
    uint32_t count, capacity; /* the count may exceed TOPOLOGY_FENCES_MAX */
};

/* Computes the fences of `record`, which follows `base`. Returns false if out of memory. */
bool fences_derive(const struct survey *survey, const struct topology_record *base,
                   const struct topology_record *record, struct fences *fences_out);
void fences_release(struct fences *fences, struct memory *memory);

#endif
