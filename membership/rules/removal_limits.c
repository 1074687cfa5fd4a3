/* membership/rules/removal_limits.c - see removal_limits.h. */
#include "membership/rules/removal_limits.h"
#include "base/assert.h"
#include "base/min_max.h"

/* A load of exactly twice the share is allowed, whatever the rounding. */
#define ROUNDING 1.000000001

/* What a zone's load depends on, apart from its own weight. */
struct shape {
    uint64_t points;
    uint32_t zones;                         /* that have any */
    uint64_t largest[REMOVAL_REPLICAS_MAX]; /* their points, in descending order */
    uint64_t smallest;
};

static inline void shape_add(struct shape *shape, uint64_t points) {
    if (points == 0) {
        return;
    }
    shape->points += points;
    shape->zones++;
    shape->smallest = min_of(shape->smallest, points);
    for (uint32_t i = 0;
         points > shape->largest[REMOVAL_REPLICAS_MAX - 1] && i < REMOVAL_REPLICAS_MAX; i++) {
        const uint64_t smaller = min_of(points, shape->largest[i]);
        shape->largest[i] = max_of(points, shape->largest[i]);
        points = smaller;
    }
}

static struct shape shape_without(const struct ring_weights *ring, uint32_t zone) {
    struct shape shape = {.smallest = UINT64_MAX};
    for (uint32_t i = 0; i < ring->zones; i++) {
        shape_add(&shape, i != zone ? ring->zone_points[i] : 0);
    }
    return shape;
}

/* The expected copies of all keys that one point of a zone holds (ring/replicas.c).
 *
 * Every zone gets a replica before any gets a second. A partial round draws zones by weight without
 * replacement, and a zone's chances are best if the largest ones have been drawn first. Assuming
 * that they have gives an upper bound. */
static double load_per_point(const struct shape *shape, uint64_t zone_points,
                             struct replication replication) {
    const double one_copy = 1 / (double)zone_points;
    if (replication.replicas >= shape->zones && !replication.has_even_zones) {
        return one_copy + (replication.replicas - shape->zones) / (double)shape->points;
    }
    ASSERT(shape->zones > 0);
    const uint32_t full_rounds = replication.replicas / shape->zones;
    double drawn = 0;
    uint64_t undrawn_points = shape->points;
    for (uint32_t i = 0; i < replication.replicas % shape->zones; i++) {
        drawn += 1 / (double)undrawn_points;
        undrawn_points -= shape->largest[i];
    }
    return full_rounds * one_copy + (drawn < one_copy ? drawn : one_copy);
}

/* `ratio` is the expected load as a multiple of the share. Random tokens spread a load unevenly:
 * among m members of p points each, the relative variance is (1 - 1 / m) / p. A ring with fewer
 * points than the default is uneven by choice, which must not block all removals. */
static bool is_overload(double ratio, uint64_t member_points, uint64_t sharing_points) {
    enum { DEVIATIONS = 4, POINTS_MIN = 100 };
    const double others = 1 - (double)member_points / (double)sharing_points;
    const double variance = others / (double)max_of(member_points, (uint64_t)POINTS_MIN);
    const double headroom = REMOVAL_PEAK_MAX / ratio - 1;
    return ratio > REMOVAL_LOAD_MAX * ROUNDING ||
           headroom * headroom < DEVIATIONS * DEVIATIONS * variance;
}

enum removal_limit removal_limit_of(const struct ring_weights *ring, struct replication replication,
                                    uint32_t zone, uint64_t points) {
    ASSERT(points > 0 && points <= ring->zone_points[zone]);
    ASSERT(replication.replicas >= 1 && replication.replicas <= REMOVAL_REPLICAS_MAX);
    if (ring->members <= replication.replicas) {
        return REMOVAL_TOO_FEW_OWNERS;
    }
    struct shape before = shape_without(ring, zone), after = before;
    shape_add(&before, ring->zone_points[zone]);
    shape_add(&after, ring->zone_points[zone] - points);
    for (; replication.replicas > 0; replication.replicas--) {
        const double share = replication.replicas / (double)ring->complete_points;
        /* The smallest zone has the highest load, which usually spares checking the others. */
        const double highest_load = load_per_point(&after, after.smallest, replication);
        if (!is_overload(highest_load / share, points, after.points)) {
            continue;
        }
        for (uint32_t i = 0; i < ring->zones; i++) {
            const uint64_t rest = ring->zone_points[i] - (i == zone ? points : 0);
            if (rest == 0) {
                continue;
            }
            const double load = load_per_point(&after, rest, replication);
            const uint64_t sharing = after.zones <= replication.replicas ? rest : after.points;
            /* A zone that is too small anyway does not block removals that leave it alone. */
            if (is_overload(load / share, points, sharing) &&
                load > load_per_point(&before, ring->zone_points[i], replication) * ROUNDING) {
                return REMOVAL_OVERLOAD;
            }
        }
    }
    return REMOVAL_ALLOWED;
}
