/* replication/tests/unit/managed/brute_force.h - what a random cluster can serve, computed without
 * core/managed/record/quorum.h and core/managed/record/range_walk.h. Sets of members have the bit 1
 * << roster index. */
#ifndef REPLICATION_TESTS_UNIT_MANAGED_BRUTE_FORCE_H
#define REPLICATION_TESTS_UNIT_MANAGED_BRUTE_FORCE_H

#include "replication/tests/unit/managed/random_cluster.h"

/* The hash space, cut at every token of both rings. */
struct pieces {
    const struct random_cluster *cluster;
    uint32_t count;
    struct piece {
        uint64_t hash; /* its last one */
        double share;
        uint32_t owners[2]; /* by ring */
    } all[(2 * CLUSTER_MEMBERS_MAX + 1) * CLUSTER_VNODES_MAX];
};

void pieces_cut(struct pieces *pieces, const struct random_cluster *cluster);

/* Fractions of all keys. */
struct outages {
    double without_quorum;
    double in_ring[2];    /* without a quorum in that ring */
    double only_in_next;  /* with one in the current ring */
    double other_primary; /* whose primary is not in the set `leading` */
    double unserved;      /* without a quorum, or without a primary in that set */
};

struct outages brute_force_outages(const struct pieces *pieces, uint32_t answering,
                                   uint32_t leading);
/* Tries every majority on which a write could be. `needed_out` has the members that are missing
 * from the ranges at risk, unless they have been declared lost. */
struct loss brute_force_loss(const struct pieces *pieces, uint32_t missing, uint32_t *needed_out);
/* Returns whether a piece's primary, running henge_quorum_begin and henge_quorum_add, reaches a
 * quorum in exactly the cases in which brute_force_outages finds one. */
bool brute_force_matches_replicas(const struct pieces *pieces, uint32_t index, uint32_t answering);

#endif
