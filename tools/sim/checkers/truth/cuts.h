/* tools/sim/checkers/truth/cuts.h - the cuts that are in effect, and the groups of hosts that they
 * form.
 *
 * Hosts are in one group if the same cuts name them. There are few groups even in a large cluster,
 * so questions about all pairs of hosts are asked about pairs of groups. One thread. */
#ifndef TOOLS_SIM_CHECKERS_TRUTH_CUTS_H
#define TOOLS_SIM_CHECKERS_TRUTH_CUTS_H

#include "tools/sim/engine/sim.h"

enum { CUTS_MAX = 64, CUTS_GROUPS_MAX = 64 }; /* sets of either are the bits of one word */

struct cuts {
    uint32_t count;
    struct cut {
        struct sim_hosts from, to;
        uint64_t end_ns;
    } list[CUTS_MAX];

    /* As of the last cuts_regroup. */
    uint8_t *group_of; /* by host */
    uint32_t groups;
    uint64_t linked[CUTS_GROUPS_MAX]; /* the groups that a group reaches in both directions */
    /* The hosts fall into sides, with every link within a side and no packet between two sides. */
    bool are_complete;
};

/* Returns false if there are too many. */
bool cuts_add(struct cuts *cuts, const struct sim_action *action, uint64_t now_ns);
/* Returns when the next cut ends, or TIME_NEVER. */
uint64_t cuts_next_end_ns(const struct cuts *cuts);
/* Drops the cuts that have ended, and finds the groups. Returns false if there are too many. */
bool cuts_regroup(struct cuts *cuts, uint32_t hosts, uint64_t now_ns);

static inline bool groups_have(uint64_t groups, uint32_t group) {
    return (groups >> group & 1) != 0;
}

static inline bool cuts_are_linked(const struct cuts *cuts, uint32_t host, uint32_t other) {
    return host == other || groups_have(cuts->linked[cuts->group_of[host]], cuts->group_of[other]);
}

#endif
