/* membership/rules/removal_limits.h - whether the rest of a ring can bear the removal of a member.
 *
 * A member's *share* is what it would hold in the complete ring, which includes the members that
 * were removed earlier, if load followed weight. Replicas go to distinct zones, so the remnant of a
 * zone inherits the load of the whole zone. Bounding the load, instead of the fraction of a zone
 * that is down, also covers members that fail one by one, and zones of one or two members.
 *
 * Lookups choose their number of replicas, so the bound must hold for each one up to the
 * configured number. Pure functions. */
#ifndef MEMBERSHIP_RULES_REMOVAL_LIMITS_H
#define MEMBERSHIP_RULES_REMOVAL_LIMITS_H

#include <stdint.h>

enum { REMOVAL_REPLICAS_MAX = 8 };

/* As multiples of a member's share: its expected load, and what chance may make of that. */
#define REMOVAL_LOAD_MAX 2.0
#define REMOVAL_PEAK_MAX 2.5

/* Why a dead owner is kept beyond its delay. */
enum removal_limit {
    REMOVAL_ALLOWED,
    REMOVAL_NO_MAJORITY,
    REMOVAL_TOO_MANY_DOWN,
    REMOVAL_TOO_FEW_OWNERS,
    REMOVAL_OVERLOAD
};

/* Many failures at the same time are an outage, which is likely to end. */
static inline bool are_too_many_down(uint32_t down, uint32_t owners) {
    return down > owners / 4;
}

/* One ring. Weights are in points, that is, virtual nodes. */
struct ring_weights {
    uint64_t *zone_points; /* some may be 0 */
    uint32_t zones;
    uint32_t members;
    uint64_t complete_points;
};

struct replication {
    uint32_t replicas; /* 1 to REMOVAL_REPLICAS_MAX */
    bool has_even_zones;
};

/* The limit that forbids removing a member with this many points from this zone, if any.
 * O(zones). */
enum removal_limit removal_limit_of(const struct ring_weights *ring, struct replication replication,
                                    uint32_t zone, uint64_t points);

#endif
