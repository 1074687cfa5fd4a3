/* core/health/zone_balance.c - see zone_balance.h. */
#include "core/health/zone_balance.h"
#include "base/hash.h"
#include "core/diagnostics/condition_text.h"

/* Below this mean load of a zone, a busy member is due to too few tokens rather than to the
 * zones. */
enum { OVERLOADED_PERCENT = 125 };

void zone_balance_add(struct zone_balance *balance, const char *zone, uint64_t points,
                      bool has_choices) {
    if (points == 0 || balance->zones_count > ZONE_BALANCE_ZONES_MAX) {
        return;
    }
    const uint64_t name_hash = hash64_text(zone);
    uint32_t index = 0;
    while (index < balance->zones_count && balance->zones[index].name_hash != name_hash) {
        index++;
    }
    balance->members++;
    balance->zones_count += index == balance->zones_count;
    if (index == ZONE_BALANCE_ZONES_MAX) {
        return;
    }
    struct zone_total *total = &balance->zones[index];
    total->name_hash = name_hash;
    total->points += points;
    total->members++;
    total->random_members += !has_choices;
}

/* With three zones or more, a walk draws three of them by weight, without replacement. */
static double copies_among_many(const struct zone_balance *balance, double total, uint32_t zone) {
    const double own = (double)balance->zones[zone].points;
    double copies = own / total;
    for (uint32_t i = 0; i < balance->zones_count; i++) {
        if (i == zone) {
            continue;
        }
        const double first = (double)balance->zones[i].points;
        double later = own / (total - first);
        for (uint32_t k = 0; k < balance->zones_count; k++) {
            const double second = (double)balance->zones[k].points;
            if (k != zone && k != i) {
                later += second / (total - first) * own / (total - first - second);
            }
        }
        copies += first / total * later;
    }
    return copies;
}

static double points_of_other_members(const struct zone_total *zone) {
    return (double)zone->points * (zone->members - 1) / zone->members;
}

/* Each of two zones has one replica. The third is in the zone that the walk first meets twice. */
static double copies_among_two(const struct zone_total *zone, const struct zone_total *other) {
    const double own = (double)zone->points, own_rest = points_of_other_members(zone);
    const double foreign = (double)other->points, foreign_rest = points_of_other_members(other);
    const double twice_own = own / (own + foreign) * own_rest / (own_rest + foreign);
    const double twice_foreign = foreign / (own + foreign) * foreign_rest / (foreign_rest + own);
    return 1 + twice_own + (1 - twice_own - twice_foreign) * own_rest / (own_rest + foreign_rest);
}

/* The expected ratio of the busiest member's load to the zone's mean. With v random tokens, a
 * member's load is roughly normal, with a relative standard deviation of 1 / sqrt(v). */
static double peak_to_mean(const struct zone_total *zone) {
    /* The expected maximum of 1, 2, 4, ... standard normal variables. */
    static const double maxima[] = {0, 0.56, 1.03, 1.42, 1.77, 2.07, 2.34, 2.59, 2.83, 3.04, 3.25};
    size_t doublings = 0;
    while (doublings + 1 < sizeof(maxima) / sizeof(*maxima) &&
           2u << doublings <= zone->random_members) {
        doublings++;
    }
    uint64_t root = 1;
    while (root * (root + 1) * zone->members < zone->points) {
        root++;
    }
    return 1 + maxima[doublings] / (double)root;
}

uint32_t zone_balance_load_percent(const struct zone_balance *balance) {
    const uint32_t zones = balance->zones_count;
    /* With so few members, each holds every key regardless of the zones. */
    if (balance->members <= ZONE_BALANCE_REPLICAS || zones == 1 || zones > ZONE_BALANCE_ZONES_MAX) {
        return 100;
    }
    double total = 0, highest = 100;
    for (uint32_t index = 0; index < zones; index++) {
        total += (double)balance->zones[index].points;
    }
    for (uint32_t index = 0; index < zones; index++) {
        const struct zone_total *zone = &balance->zones[index];
        const double copies = zones == 2 ? copies_among_two(zone, &balance->zones[1 - index])
                                         : copies_among_many(balance, total, index);
        const double mean = 100 * copies * total / ((double)zone->points * ZONE_BALANCE_REPLICAS);
        const double load = mean > OVERLOADED_PERCENT ? mean * peak_to_mean(zone) : mean;
        highest = load > highest ? load : highest;
    }
    highest += 1e-6; /* so that rounding errors do not truncate a whole number */
    return highest < UINT32_MAX ? (uint32_t)highest : UINT32_MAX;
}

void zone_balance_describe(uint32_t load_percent, uint32_t replicas, bool may_lack_dead,
                           struct henge_condition_state *out) {
    CONDITION_CAUSE(out,
                    "the zones are so uneven that, with %u replicas per key, some members hold "
                    "about %u.%02u times their share",
                    replicas, load_percent / 100, load_percent % 100);
    CONDITION_REMEDY(
        out, "%s; 'henge ring' shows each member's load",
        may_lack_dead ? "restart or evict the members that are down before you change any weights"
                      : "give the zones equal total weight");
}

void zone_risk_describe(double share, uint32_t replicas, struct henge_condition_state *out) {
    CONDITION_CAUSE(out,
                    "%.3g%% of the keys depend on a single zone for a majority of their %u "
                    "replicas, although an even spread would survive the loss of any zone",
                    share * 100, replicas);
}
