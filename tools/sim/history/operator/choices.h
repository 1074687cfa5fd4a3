/* tools/sim/history/operator/choices.h - the operator's random choices. C leaves the order of
 * arguments open, so make at most one choice per statement. */
#ifndef TOOLS_SIM_HISTORY_OPERATOR_CHOICES_H
#define TOOLS_SIM_HISTORY_OPERATOR_CHOICES_H

#include "tools/sim/history/cluster/cluster.h"

/* Includes both ends. */
static inline uint32_t between(struct random *random, uint32_t min, uint32_t max) {
    return min + (uint32_t)random_below(random, max - min + 1);
}

static inline bool chance(struct random *random, uint32_t percent) {
    return random_below(random, 100) < percent;
}

static inline struct server *any_of(struct random *random, const struct servers *servers) {
    return servers->all[random_below(random, servers->count)];
}

static inline void shuffle(struct random *random, struct servers *servers) {
    for (uint32_t i = servers->count; i > 1; i--) {
        const uint64_t pick = random_below(random, i);
        struct server *last = servers->all[i - 1];
        servers->all[i - 1] = servers->all[pick];
        servers->all[pick] = last;
    }
}

static inline struct server *any_member(struct cluster *cluster) {
    const struct servers side = cluster_side(cluster, 0);
    return any_of(&cluster->random, &side);
}

static inline void drop(struct servers *servers, const struct server *server) {
    for (uint32_t i = 0; i < servers->count; i++) {
        if (servers->all[i] == server) {
            servers->all[i] = servers->all[--servers->count];
        }
    }
}

/* Up to `count` random members on side 0. */
static inline struct servers some_members(struct cluster *cluster, uint32_t count,
                                          const struct server *except) {
    struct servers side = cluster_side(cluster, 0);
    drop(&side, except);
    shuffle(&cluster->random, &side);
    side.count = side.count < count ? side.count : count;
    return side;
}

#endif
