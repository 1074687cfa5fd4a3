/* What a restart or an eviction leaves unlisted, and what makes up for it. */
#include "replication/lib/replica/rules/gap.h"
#include "replication/tests/unit/replica/rules/versions.h"
#include <criterion/criterion.h>

static struct gap gap;

Test(gap, a_clean_stop_leaves_none) {
    gap_init(&gap, FLOOR_INFINITE);
    cr_expect(gap_note_start(&gap, EPOCH + 1));
    cr_expect(!gap_is_open(&gap) && gap.is_list_complete);
    cr_expect_not(gap_has(&gap, 0, version_at(1)));
}

Test(gap, after_a_crash_it_reaches_from_the_floor_to_the_start) {
    const struct henge_record_version since_start = {VERSION_MANAGED | (EPOCH + 1), 1};
    const uint64_t floor = floor_at(10);
    gap_init(&gap, floor);
    cr_expect(gap_is_open(&gap) && !gap.is_list_complete);
    cr_expect_not(gap_note_start(&gap, 0));
    cr_expect(gap_has(&gap, floor, since_start));
    cr_expect(gap_note_start(&gap, EPOCH + 1));
    cr_expect_not(gap_has(&gap, floor, version_at(9)));
    cr_expect(gap_has(&gap, floor, version_at(10)));
    cr_expect_not(gap_has(&gap, floor, since_start));
}

Test(gap, it_covers_the_newest_version_ever_evicted) {
    gap_init(&gap, FLOOR_INFINITE);
    gap_extend(&gap, version_at(20), version_at(20));
    gap_extend(&gap, version_at(10), version_at(10));
    cr_expect(gap_is_open(&gap) && !gap.is_list_complete);
    cr_expect(gap_has(&gap, 0, version_at(20)));
    cr_expect_not(gap_has(&gap, 0, version_at(21)));
}

Test(gap, only_a_rescan_without_evictions_closes_it) {
    gap_init(&gap, 0);
    const struct gap_mark mark = gap_mark(&gap);
    gap_extend(&gap, version_at(10), version_at(10));
    cr_expect_not(gap_close(&gap, mark));
    cr_expect(gap_has(&gap, 0, version_at(10)));
    cr_expect(gap_close(&gap, gap_mark(&gap)));
    cr_expect(!gap_is_open(&gap) && gap.is_list_complete);
    cr_expect(gap_has_grown(&gap, mark), "other work with the old mark is still void");
}

Test(gap, a_catch_up_without_evictions_completes_the_list_but_leaves_it_open) {
    gap_init(&gap, 0);
    const struct gap_mark mark = gap_mark(&gap);
    gap_extend(&gap, version_at(10), version_at(10));
    gap_lists_arrived(&gap, mark);
    cr_expect_not(gap.is_list_complete);
    gap_lists_arrived(&gap, gap_mark(&gap));
    cr_expect(gap_is_open(&gap) && gap.is_list_complete);
}

Test(gap, its_lowest_version_outlives_a_rescan_while_there_is_damage) {
    gap_init(&gap, floor_at(30));
    gap_extend(&gap, version_at(10), version_at(40));
    gap_note_intact(&gap);
    cr_expect_eq(gap.lowest, floor_at(10));
    cr_assert(gap_close(&gap, gap_mark(&gap)));
    cr_expect_eq(gap.lowest, floor_at(10));
    gap_note_intact(&gap);
    cr_expect_eq(gap.lowest, FLOOR_INFINITE);
}
