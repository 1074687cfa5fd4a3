/* replication/lib/topology/coordinator/gossip/election.h - decides which members access the store,
 * and which may propose.
 *
 * These rules limit the load on the store and keep the sides of a partition from undoing each
 * other's epochs. Safety does not depend on them, because every change is a compare-and-swap. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_GOSSIP_ELECTION_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_GOSSIP_ELECTION_H

#include "replication/lib/topology/coordinator/gossip/survey.h"

struct election {
    bool is_coordinator;
    uint32_t rank; /* how many coordinators before this member can act */
};

struct election election_hold(const struct coordinator_cluster *cluster, const char *self);

/* A member may propose if it reaches a majority of the electors, or if it is not marked down and
 * reaches both half of them and half of those that are not marked down. Without electors, every
 * member may. */
bool election_may_propose(const struct survey *survey, const struct topology_record *record,
                          const char *self);

/* The counts behind that rule. */
struct reach {
    uint32_t electors, reached, up, up_reached;
};

void reach_add(struct reach *reach, const struct topology_member *member, bool is_reached);
/* Returns a lower bound on how many more members must be reached, or 0 if the rule is met. */
uint32_t reach_shortfall(const struct reach *reach, const struct topology_record *record,
                         const char *self);

#endif
