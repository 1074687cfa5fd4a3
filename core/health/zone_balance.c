/* core/health/zone_balance.c - see zone_balance.h. */
#include "core/health/zone_balance.h"
#include "base/hash.h"
#include "core/health/condition_text.h"

void zone_balance_add(struct zone_balance *balance, const char *zone, uint64_t points) {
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
    /* Keep the zones in descending order of size. */
    const struct zone_total total = {name_hash, balance->zones[index].points + points};
    for (; index > 0 && balance->zones[index - 1].points < total.points; index--) {
        balance->zones[index] = balance->zones[index - 1];
    }
    balance->zones[index] = total;
}

uint32_t zone_balance_load_percent(const struct zone_balance *balance) {
    const uint32_t zones = balance->zones_count;
    /* With so few members, each holds every key regardless of the zones. */
    if (balance->members <= ZONE_BALANCE_REPLICAS || zones > ZONE_BALANCE_ZONES_MAX) {
        return 100;
    }
    uint64_t total = 0, highest = 100;
    for (uint32_t index = 0; index < zones; index++) {
        total += balance->zones[index].points;
    }
    const uint32_t spread = zones < ZONE_BALANCE_REPLICAS ? zones : ZONE_BALANCE_REPLICAS;
    uint64_t rest = total;
    for (uint32_t largest = 1; largest < spread; largest++) {
        rest -= balance->zones[largest - 1].points;
        const uint64_t load = 100 * total * (spread - largest) / (rest * ZONE_BALANCE_REPLICAS);
        highest = load > highest ? load : highest;
    }
    return highest < UINT32_MAX ? (uint32_t)highest : UINT32_MAX;
}

void zone_balance_describe(uint32_t load_percent, uint32_t replicas,
                           struct henge_condition_state *out) {
    CONDITION_CAUSE(out,
                    "the zones are so uneven that, with %u replicas per key, some members hold at "
                    "least %u.%02u times their share",
                    replicas, load_percent / 100, load_percent % 100);
    CONDITION_REMEDY(out,
                     "give the zones equal total weight; 'henge ring' shows each member's load");
}

void zone_risk_describe(double share, uint32_t replicas, struct henge_condition_state *out) {
    CONDITION_CAUSE(out,
                    "%.3g%% of the keys depend on a single zone for a majority of their %u "
                    "replicas, although an even spread would survive the loss of any zone",
                    share * 100, replicas);
}
