/* replication/lib/topology/coordinator/rings/co_owners.h - the ranges of each member in the current
 * ring, and the members with which it shares them.
 *
 * Building a ring is expensive, so this index is built once per ring. A question about one member
 * then takes time in proportion to its own ranges, however many other members are faulty. Members
 * are roster indexes of the record that the index last followed. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_RINGS_CO_OWNERS_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_RINGS_CO_OWNERS_H

#include "core/managed/record/quorum.h"
#include "replication/lib/topology/coordinator/gossip/survey.h"

/* Start with zeros. */
struct co_owners {
    uint64_t epoch, digest; /* of the record, and of its roster and current ring */
    uint32_t members_count;
    uint32_t width; /* the owners of one range */
    /* Member i has the rows from starts[i] to starts[i + 1], each with the owners of one range. */
    uint32_t *starts;
    uint16_t *rows;
    uint32_t rows_count;
    /* Scratch space for queries, with an entry per member. */
    uint16_t *group, *places;
    uint8_t *states;
};

/* A member and its co-owners. It is valid until the next co_owners_group. */
struct owner_group {
    const uint16_t *members; /* the member itself comes first */
    uint32_t count;
    uint32_t ranges_count; /* of that member */
    uint8_t *states; /* by roster index; the caller fills in the group's for quorum_evaluate */
};

/* Rebuilds the index if the roster or the ring has changed. Returns false if out of memory. */
bool co_owners_follow(struct co_owners *index, const struct survey *survey,
                      const struct topology_record *record);
void co_owners_release(struct co_owners *index, struct memory *memory);

struct owner_group co_owners_group(struct co_owners *index, uint32_t member);
/* Returns the owners of one of the member's ranges. */
struct owner_list co_owners_range(const struct co_owners *index, uint32_t member, uint32_t range);

#endif
