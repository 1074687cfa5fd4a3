/* The replica load that uneven zones force on their members. */
#include "core/health/zone_balance.h"
#include "base/min_max.h"
#include "henge/ring.h"
#include <criterion/criterion.h>
#include <stdio.h>

/* Each character is a member, and names its zone. */
static uint32_t load_of(const char *members) {
    struct zone_balance balance = {0};
    for (const char *member = members; *member != '\0'; member++) {
        zone_balance_add(&balance, (char[]){*member, '\0'}, 100, false);
    }
    return zone_balance_load_percent(&balance);
}

Test(zone_balance, even_zones_force_no_imbalance) {
    cr_expect_eq(load_of(""), 100u);
    cr_expect_eq(load_of("aaaaaaa"), 100u);
    cr_expect_eq(load_of("aaabbb"), 100u);
    cr_expect_eq(load_of("abcabcabc"), 100u);
    cr_expect_eq(load_of("aab"), 100u);
}

Test(zone_balance, small_zones_hold_more_than_their_share) {
    cr_expect_eq(load_of("aabbc"), 166u);
    cr_expect_eq(load_of("aaaabbc"), 233u);
    cr_expect_eq(load_of("cbabaaa"), 233u);
    cr_expect_eq(load_of("aaaaaaaab"), 300u);
    cr_expect_eq(load_of("bcdaaaaaaaaa"), 267u);
}

enum { MEMBERS = 100, RINGS = 5 };

static double real_peak_percent(const struct henge_ring_member *members, uint8_t salt) {
    const struct henge_ring_parameters parameters = {.size_bytes = sizeof(parameters),
                                                     .salt = {salt}};
    struct henge_ring *ring;
    struct henge_ring_range range;
    double shares[MEMBERS] = {0}, peak = 0;
    cr_assert_eq(henge_ring_build(&parameters, members, MEMBERS, &ring), HENGE_OK);
    for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
        uint16_t slots[ZONE_BALANCE_REPLICAS];
        for (size_t k = henge_ring_walk(ring, range.until, ZONE_BALANCE_REPLICAS, slots);
             k-- > 0;) {
            shares[slots[k]] += (double)(range.until - range.after) / 0x1p64;
            peak = max_of(peak, shares[slots[k]]);
        }
    }
    henge_ring_destroy(ring);
    return 100 * peak * MEMBERS / ZONE_BALANCE_REPLICAS;
}

Test(zone_balance, is_close_to_the_peak_of_real_rings) {
    static const uint32_t layouts[][5] = {{42, 41, 17},    {38, 38, 24},    {83, 17},
                                          {95, 5},         {40, 40, 15, 5}, {30, 30, 30, 10},
                                          {68, 8, 8, 8, 8}};
    static const char *const zones[] = {"a", "b", "c", "d", "e"};
    static struct henge_ring_member members[MEMBERS];
    static char names[MEMBERS][16];
    for (size_t layout = 0; layout < sizeof(layouts) / sizeof(*layouts); layout++) {
        struct zone_balance balance = {0};
        for (uint32_t zone = 0, count = 0; zone < 5; zone++) {
            for (uint32_t i = 0; i < layouts[layout][zone]; i++, count++) {
                snprintf(names[count], sizeof(names[count]), "m%u", count);
                members[count] = (struct henge_ring_member){.size_bytes = sizeof(*members),
                                                            .name = names[count],
                                                            .zone = zones[zone],
                                                            .vnodes = 100,
                                                            .weight = 1,
                                                            .ring_state = HENGE_RING_ACTIVE};
                zone_balance_add(&balance, zones[zone], 100, false);
            }
        }
        double real = 0;
        for (uint32_t salt = 0; salt < RINGS; salt++) {
            real += real_peak_percent(members, (uint8_t)salt) / RINGS;
        }
        const uint32_t estimate = zone_balance_load_percent(&balance);
        cr_expect_float_eq(estimate / real, 1, 0.1, "layout %zu: %u, not %.0f", layout, estimate,
                           real);
        cr_expect_eq(estimate > ZONE_BALANCE_PERCENT_MAX, real > ZONE_BALANCE_PERCENT_MAX);
    }
}

Test(zone_balance, too_many_zones_are_not_judged) {
    cr_expect_eq(load_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJaaaaaaaa"), 100u);
}
