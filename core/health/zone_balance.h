/* core/health/zone_balance.h - detects zones so uneven that replicas pile up in the small ones.
 *
 * Each replica of a key goes to a different zone while unused zones remain. A small zone
 * therefore gets more replicas than its weight asks for, and random tokens spread them unevenly
 * over its members. This estimates both effects from the weights alone, because a node without
 * readers has no ring, and walking one would stall the thread. Pure functions. */
#ifndef CORE_HEALTH_ZONE_BALANCE_H
#define CORE_HEALTH_ZONE_BALANCE_H

#include "henge/conditions.h"

enum {
    /* Zones of 2, 2 and 1 members give 166, which is too common to warn about. */
    ZONE_BALANCE_PERCENT_MAX = 200,
    ZONE_BALANCE_REPLICAS = 3,  /* assumed: the library does not know what applications use */
    ZONE_BALANCE_ZONES_MAX = 32 /* clusters with more zones are not checked */
};

/* Start with all zero. */
struct zone_balance {
    uint32_t members, zones_count;
    struct zone_total {
        uint64_t name_hash, points;
        uint32_t members;
        uint32_t random_members; /* those that have not chosen their tokens */
    } zones[ZONE_BALANCE_ZONES_MAX];
};

void zone_balance_add(struct zone_balance *balance, const char *zone, uint64_t points,
                      bool has_choices);

/* Returns the ratio of replicas to fair share, in percent, to be expected of the busiest member
 * of an overloaded zone. 100 if the zones cause no imbalance. */
uint32_t zone_balance_load_percent(const struct zone_balance *balance);

/* Writes the cause and the remedy of ring_unbalanced. `may_lack_dead`: dead members may have lost
 * their places in the ring, which would be the real cause. */
void zone_balance_describe(uint32_t load_percent, uint32_t replicas, bool may_lack_dead,
                           struct henge_condition_state *out);
/* Writes its other cause, given a nonzero result of ring_zone_risk. */
void zone_risk_describe(double share, uint32_t replicas, struct henge_condition_state *out);

#endif
