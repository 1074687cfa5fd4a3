/* The sample of down members that each node names in its metrics. */
#include "admin/requests/down_sample.h"
#include <criterion/criterion.h>
#include <stdio.h>

enum { LIVE = 3000, DEAD = 2000 };

static struct henge_down_member dead[DEAD];

static void name_the_dead(void) {
    for (int i = 0; i < DEAD; i++) {
        snprintf(dead[i].name, sizeof(dead[i].name), "host%d", LIVE + i);
    }
}

TestSuite(down_sample, .init = name_the_dead);

Test(down_sample, a_short_list_is_named_in_full) {
    size_t indexes[DOWN_SAMPLE_MAX];
    for (size_t count = 0; count <= DOWN_SAMPLE_MAX; count++) {
        cr_assert_eq(down_sample("host0", dead, count, indexes), count);
        unsigned named = 0;
        for (size_t i = 0; i < count; i++) {
            named |= 1u << indexes[i];
        }
        cr_assert_eq(named, (1u << count) - 1);
    }
}

Test(down_sample, the_survivors_of_a_large_outage_name_every_dead_member) {
    static bool is_named[DEAD];
    for (int node = 0; node < LIVE; node++) {
        char self[HENGE_NAME_BYTES];
        size_t indexes[DOWN_SAMPLE_MAX];
        snprintf(self, sizeof(self), "host%d", node);
        cr_assert_eq(down_sample(self, dead, DEAD, indexes), (size_t)DOWN_SAMPLE_MAX);
        for (int i = 0; i < DOWN_SAMPLE_MAX; i++) {
            is_named[indexes[i]] = true;
        }
    }
    for (int i = 0; i < DEAD; i++) {
        cr_assert(is_named[i], "no node names %s", dead[i].name);
    }
}

Test(down_sample, a_death_replaces_at_most_one_series) {
    size_t before[DOWN_SAMPLE_MAX], after[DOWN_SAMPLE_MAX];
    for (size_t count = DOWN_SAMPLE_MAX; count < 200; count++) {
        (void)down_sample("host0", dead, count, before);
        (void)down_sample("host0", dead, count + 1, after);
        int kept = 0;
        for (int i = 0; i < DOWN_SAMPLE_MAX * DOWN_SAMPLE_MAX; i++) {
            kept += before[i / DOWN_SAMPLE_MAX] == after[i % DOWN_SAMPLE_MAX];
        }
        cr_assert_geq(kept, DOWN_SAMPLE_MAX - 1);
    }
}
