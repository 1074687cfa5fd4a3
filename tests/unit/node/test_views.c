/* How a view is built, when it is freed, and how many may be alive. */
#include "core/node/views/view_parts.h"
#include "tests/unit/node/parts.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

TestSuite(view_set, .init = parts_init, .fini = parts_deinit);
TestSuite(view_build, .init = parts_init, .fini = parts_deinit);

/* Frees the views that can be freed, and returns how many have been so far. */
static uint64_t reclaim(void) {
    epoch_poll(parts.epochs);
    return parts.counters.reclaimed;
}

Test(view_set, a_view_is_freed_once_it_is_replaced_and_its_section_has_ended) {
    const struct henge_view *first = publish_with_ring();
    cr_expect_eq(reclaim(), 0);
    cr_expect_eq(begin_section(0), first);
    const struct henge_view *second = publish_members();
    cr_expect_eq(begin_section(1), second);
    cr_expect_eq(reclaim(), 0);
    end_section(0);
    cr_expect_eq(reclaim(), 1);
    end_section(1);
}

Test(view_set, a_pin_keeps_a_view_outside_any_section) {
    struct henge_view *pinned = publish_with_ring();
    pinned->pins++;
    cr_expect_not(view_set_is_reclaimed(&parts.views));
    publish_members();
    cr_assert_eq(reclaim(), 0);
    pinned->pins--;
    cr_assert_eq(reclaim(), 1);
    cr_assert(view_set_is_reclaimed(&parts.views));
}

Test(view_set, a_stalled_reader_keeps_only_its_own_view) {
    publish_with_ring();
    const struct henge_view *held = begin_section(0);
    for (int i = 0; i < 20; i++) {
        publish_members();
    }
    cr_expect_eq(reclaim(), 19);
    cr_expect_eq(view_set_oldest(&parts.views), held);
    cr_expect_eq(parts.counters.oldest_address, (uintptr_t)held);
    end_section(0);
    cr_assert_eq(reclaim(), 20);
    cr_assert_eq(parts.counters.oldest_address, 0);
}

enum { BALLAST_BYTES = 16 << 20 };

Test(view_set, pinned_views_are_limited_in_bytes_beyond_the_guaranteed_number) {
    void *ballast = memory_alloc(&parts.memory, BALLAST_BYTES, HENGE_MEMORY_RING);
    struct henge_view *views[LIVE_VIEWS_MAX];
    for (int i = 0; i < LIVE_VIEWS_MAX; i++) {
        views[i] = publish_with_ring();
        views[i]->pins++;
    }
    cr_expect_not(view_set_reserve(&parts.views));
    cr_expect_eq(parts.counters.delayed, 1);
    memory_release(&parts.memory, ballast, BALLAST_BYTES, HENGE_MEMORY_RING);
    cr_expect(view_set_reserve(&parts.views));
    for (int i = 0; i < LIVE_VIEWS_MAX; i++) {
        views[i]->pins--;
        cr_expect(view_set_reserve(&parts.views));
    }
}

Test(view_set, the_views_of_stalled_readers_are_limited_in_bytes) {
    for (uint32_t reader = 0; reader < READERS; reader++) {
        publish_with_ring();
        begin_section(reader);
    }
    cr_expect_gt(parts.views.retired_count, LIVE_VIEWS_MAX);
    void *ballast = memory_alloc(&parts.memory, BALLAST_BYTES, HENGE_MEMORY_RING);
    cr_expect_not(view_set_reserve(&parts.views));
    memory_release(&parts.memory, ballast, BALLAST_BYTES, HENGE_MEMORY_RING);
    cr_expect(view_set_reserve(&parts.views));
    for (uint32_t reader = 0; reader < READERS; reader++) {
        end_section(reader);
    }
}

Test(view_set, the_numbers_include_views_that_were_not_built) {
    view_set_advance(&parts.views, 0);
    cr_assert_null(view_set_oldest(&parts.views));
    cr_assert_eq(publish_with_ring()->number, 2);
}

/* Adds or restarts the first `count` members after "a". */
static void start_members(uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        char name[16];
        snprintf(name, sizeof(name), "m%03u", i);
        add_member(name);
    }
}

static void check_matches_table(const struct henge_view *view) {
    cr_assert_eq(view->count, parts.source.table->count);
    for (uint32_t i = 0; i < view->count; i++) {
        const struct view_member *member = view_member_at(view, i);
        cr_assert_eq(member->record,
                     table_member(parts.source.table, view_local_slot(view, i))->record);
    }
}

Test(view_build, only_the_chunks_that_changed_are_copied) {
    start_members(VIEW_PART_MEMBERS + 1);
    const struct view_member *unchanged = publish_with_ring()->parts[1];
    for (uint32_t changes = 1; changes <= VIEW_CHANGES_LISTED + 2; changes++) {
        const struct henge_view *before = view_set_current(&parts.views);
        start_members(changes);
        const struct henge_view *view = publish_members();
        cr_assert_neq(view->parts[0], before->parts[0]);
        cr_assert_eq(view->parts[1], unchanged);
        cr_assert_eq(reclaim(), changes);
        check_matches_table(view);
    }
}

Test(view_build, equal_parts_are_shared_and_freed_with_their_last_reference) {
    start_members(VIEW_PART_MEMBERS + 1);
    const struct henge_view *view = publish_with_ring();
    struct ring_cache *cache = parts.views.pools.ring_cache;
    const uint32_t count = cache->view_parts.count;
    struct view_member copy[VIEW_PART_MEMBERS];
    memcpy(copy, view->parts[0], sizeof(copy));
    const struct view_member *same = view_part_get(cache, copy, VIEW_PART_MEMBERS);
    copy[7].version++;
    const struct view_member *other = view_part_get(cache, copy, VIEW_PART_MEMBERS);
    cr_assert_eq(same, view->parts[0]);
    cr_assert(other != NULL && other != same && other[7].version == copy[7].version);
    view_part_release(cache, parts.views.pools.record_pool, same);
    view_part_release(cache, parts.views.pools.record_pool, other);
    cr_assert_eq(cache->view_parts.count, count);
    check_matches_table(view);
}

/* Fails each of a build's first allocations in turn, and then publishes. */
static void check_failed_builds(int allocations) {
    assign_slots();
    for (int i = 0; i < allocations; i++) {
        memory_fail_after(&parts.memory, i);
        cr_assert_null(build_view());
    }
    check_matches_table(publish_members());
}

Test(view_build, a_failed_build_loses_no_change) {
    publish_with_ring();
    start_members(VIEW_PART_MEMBERS + 1);
    check_failed_builds(4); /* the view, its slots and two chunks */
    start_members(VIEW_PART_MEMBERS + 1);
    check_failed_builds(3); /* the slots are shared */
}
