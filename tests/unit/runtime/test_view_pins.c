/* Pins: a view outlives the section it was read in, and goes when the last pin is gone. */
#include "tests/support/nodes.h"
#include "tests/unit/runtime/observe.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static bool waits_for_none(const struct henge_node *node) {
    const struct henge_stats stats = stats_of(node);
    return stats.views_reclaimed + 1 == stats.views_published;
}

static bool is_pin_shown(const struct henge_node *node) {
    return strcmp(stats_of(node).oldest_section_reader, "(pinned)") == 0;
}

static void publish_some(struct henge_node *node) {
    for (int i = 0; i < 5; i++) {
        char value[16];
        snprintf(value, sizeof(value), "%d", i);
        cr_assert_eq(henge_node_set_metadata(node, "step", value), HENGE_OK);
    }
}

Test(view_pins, a_view_is_kept_until_its_last_pin_is_gone, .timeout = 120) {
    struct henge_config config = nodes_config("a", 3);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_member member;
    cr_assert_eq(henge_reader_create(node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const uint64_t number = henge_view_number(view);
    henge_view_pin(view);
    henge_reader_end(reader);
    henge_view_pin(view); /* pinned already: no section needed */

    publish_some(node);
    AWAIT(is_pin_shown(node));
    henge_view_unpin(view);
    publish_some(node);
    nodes_sleep_ms(300); /* three times the longest wait between two tries to reclaim */
    cr_assert_eq(henge_view_number(view), number);
    cr_assert_eq(henge_members_find(view, "a", &member), HENGE_OK);
    cr_assert_eq(henge_ring_owner_hash(henge_view_ring(view, HENGE_RING_CURRENT), 1), member.slot);

    henge_view_unpin(view);
    AWAIT(waits_for_none(node));
    cr_assert_eq(stats_of(node).oldest_section_ms, 0);
    henge_reader_destroy(reader);
    henge_runtime_destroy(runtime);
}

/* What a store does before it deletes keys that now belong to another member. */
Test(view_pins, old_views_can_be_waited_for, .timeout = 120) {
    struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_reader *reader;
    struct henge_reader *slow;
    const struct henge_view *view;
    const struct henge_view *old;
    cr_assert_eq(henge_reader_create(node, "test", &reader), HENGE_OK);
    cr_assert_eq(henge_reader_create(node, "slow", &slow), HENGE_OK);
    henge_reader_begin(slow, &old);
    publish_some(node);
    henge_reader_begin(reader, &view);
    const uint64_t number = henge_view_number(view);
    henge_reader_end(reader);

    cr_assert_gt(number, henge_view_number(old));
    cr_assert_eq(henge_node_await_readers(node, henge_view_number(old), 0), HENGE_OK);
    cr_assert_eq(henge_node_await_readers(node, number, 20), HENGE_TIMEOUT);
    const struct henge_stats stats = stats_of(node);
    cr_assert_str_eq(stats.oldest_section_reader, "slow");
    cr_assert_eq(henge_node_await_readers(node, number + 1000, 0), HENGE_INVALID);
    henge_view_pin(old);
    henge_reader_end(slow);
    cr_assert_eq(henge_node_await_readers(node, number, 20), HENGE_TIMEOUT);
    henge_view_unpin(old);
    cr_assert_eq(henge_node_await_readers(node, number, NODES_WAIT_MS), HENGE_OK);
    henge_reader_destroy(reader);
    henge_reader_destroy(slow);
    henge_node_destroy(node);
    henge_runtime_destroy(runtime);
}
