/* Which versions have been settled for long enough to collect their tombstones early. */
#include "replication/lib/replica/rules/aged_floor.h"
#include "replication/tests/unit/replica/rules/versions.h"
#include <criterion/criterion.h>

static struct aged_floor aged;
static uint64_t now_ns = 100 * NS_PER_S;

/* Returns the seconds until the version at step 9 has aged, or `seconds_max`. */
static uint64_t seconds_to_age(uint64_t floor, uint64_t seconds_max) {
    uint64_t seconds = 0;
    aged_floor_note(&aged, now_ns, floor);
    for (; seconds < seconds_max && !aged_floor_is_above(&aged, version_at(9)); seconds++) {
        now_ns += NS_PER_S;
        aged_floor_note(&aged, now_ns, floor);
    }
    return seconds;
}

Test(aged_floor, a_version_ages_within_two_periods_of_being_settled) {
    for (uint64_t phase = 20; phase < 26; phase++) {
        cr_assert_eq(seconds_to_age(floor_at(9), phase), phase);
        const uint64_t waited_ns = seconds_to_age(floor_at(10), 60) * NS_PER_S;
        cr_expect(waited_ns >= FLOOR_AGE_NS && waited_ns <= 2 * FLOOR_AGE_NS);
    }
}

Test(aged_floor, a_pause_of_the_shard_does_not_age_what_is_settled_after_it) {
    (void)seconds_to_age(floor_at(9), 20);
    now_ns += 60 * NS_PER_S;
    cr_expect_geq(seconds_to_age(floor_at(10), 60) * NS_PER_S, FLOOR_AGE_NS);
}
