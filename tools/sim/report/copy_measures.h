/* tools/sim/report/copy_measures.h - the copies that the nodes' rings move, and the load that they
 * put on the fullest member.
 *
 * Large simulations build no rings, so this module builds each different one once, from the members
 * that the node has selected. It ignores installed and managed rings, and the ring of a process
 * that has yet to learn of another member. One thread. */
#ifndef TOOLS_SIM_REPORT_COPY_MEASURES_H
#define TOOLS_SIM_REPORT_COPY_MEASURES_H

#include "tools/sim/engine/sim.h"

/* Amounts are multiples of one copy of all keys, and each key has COPIES_REPLICAS copies. */
struct copy_counts {
    /* Summed over a host's rings, also across its restarts. The mean and the maximum over the hosts
     * that are up at the end. */
    double moved, moved_max;
    double reshuffled_max; /* see copies_moved */
    /* What the fullest member holds, relative to an equal share in the largest ring so far. */
    double load_max, next_load_max;
};

struct copy_measures;

struct copy_measures *copy_measures_create(const struct sim *sim);
void copy_measures_destroy(struct copy_measures *measures);
/* Resets the results. The rings that the nodes have now count toward the loads. */
void copy_measures_mark(struct copy_measures *measures);
void copy_measures_change(struct copy_measures *measures, uint32_t host,
                          const struct member_change *change);
void copy_measures_boot(struct copy_measures *measures, uint32_t host);
/* Call this after each step of the gossip half. */
void copy_measures_step(struct copy_measures *measures, uint32_t host);
struct copy_counts copy_measures_get(const struct copy_measures *measures);

#endif
