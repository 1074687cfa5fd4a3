/* ring/zone_rounds.h - defines what it means to spread a key's owners evenly over the zones.
 *
 * Owners are taken in rounds. Each round takes one member from every zone that has any left, and
 * only the last round may be incomplete. Five owners are therefore spread 2-2-1 over three large
 * zones, but 3-1-1 if two of the zones have a single member. Pure functions. */
#ifndef RING_ZONE_ROUNDS_H
#define RING_ZONE_ROUNDS_H

#include "henge/ring.h"

enum { ZONE_ROUNDS = HENGE_ROUTE_OWNERS_MAX };

/* How many members each round can take. The last one has all that remain. */
struct zone_rounds {
    uint16_t sizes[ZONE_ROUNDS];
};

/* The round of a member that follows `earlier` others of its zone. */
static inline uint32_t zone_round_of(uint32_t earlier) {
    return earlier < ZONE_ROUNDS ? earlier : ZONE_ROUNDS - 1;
}

/* Owners are spread evenly if no zone has more than `depth` of them, and only `deepest_zones` zones
 * have that many. */
struct zone_quota {
    uint32_t depth, deepest_zones;
};

static inline struct zone_quota zone_quota_of(const struct zone_rounds *rounds, uint32_t owners) {
    uint32_t round = 0;
    while (round + 1 < ZONE_ROUNDS && owners > rounds->sizes[round]) {
        owners -= rounds->sizes[round++];
    }
    return (struct zone_quota){.depth = round + 1, .deepest_zones = owners};
}

#endif
