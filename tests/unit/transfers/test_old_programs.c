/* tests/unit/transfers/test_old_programs.c - applications written for the transfers of 0.1.0: their
 * metadata may leave no space for markers, and their sources may serve only complete ranges. */
#include "core/runtime/runtime_internal.h"
#include "tests/unit/condition_lookup.h"
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

TestSuite(old_programs, .timeout = STORES_LIMIT_S, .fini = stores_end);

/* What is left next to henge.arrived. A pair costs its key, its value and two bytes. */
enum { METADATA_BYTES = HENGE_METADATA_BYTES - 31, PAIRS = HENGE_METADATA_PAIRS_MAX - 1 };

static const char *value_of(size_t pair_bytes) {
    static char value[HENGE_METADATA_BYTES];
    memset(value, 'x', sizeof(value));
    value[pair_bytes - 3] = '\0';
    return value;
}

static void fill_metadata(int host) {
    char *metadata = hosts[host].config.metadata;
    (void)snprintf(metadata, HENGE_METADATA_BYTES, "a=%.1000s", value_of(METADATA_BYTES));
}

static void drain(int host) {
    cr_assert_eq(henge_node_set_ring_state(hosts[host].node, HENGE_RING_DRAINING), HENGE_OK);
    for (int i = 0; !stores[host][0].is_drained; i++) {
        cr_assert_lt(i, 10000, "the drain does not end");
        stores_run(20);
    }
    henge_transfers_destroy(stores[host][0].transfers);
    stores[host][0].transfers = NULL;
    cr_assert_eq(henge_node_leave(hosts[host].node, 1000), HENGE_OK);
    stores_stop(host);
}

Test(old_programs, members_with_full_metadata_join_delete_and_drain) {
    stores_begin(1);
    for (int i = 1; i < 4; i++) {
        fill_metadata(i);
    }
    stores_start_all(3);
    stores_start(3, 0);
    stores_settle();
    for (int i = 0; i < 4; i++) {
        cr_expect_eq(stores_complete_share(i), 1, "h%d", i);
        cr_expect_gt(stores[i][0].deletes, 0, "h%d", i);
    }
    drain(2);
    stores_settle();
    cr_expect_eq(henge_node_evict(hosts[1].node, "h2"), HENGE_NOT_FOUND, "h2 is still a holder");
    cr_expect_eq(stores_complete_share(1), 1);
}

Test(old_programs, a_member_with_full_metadata_holds_back_deletes_until_it_has_fetched) {
    stores_begin(2);
    fill_metadata(2);
    stores_start_all(4);
    henge_transfers_destroy(stores[2][0].transfers);
    stores_open(2, 0, NULL); /* a new store in the same process */
    stores[2][0].is_stuck = true;
    stores_start(4, 0);
    stores_run(30000);
    for (int i = 0; i < 5; i++) {
        cr_expect_eq(stores[i][0].deletes, 0, "h%d", i);
    }
    cr_expect_gt(henge_transfers_waits_for(stores[0][0].transfers, NULL, 0), 0);
}

Test(old_programs, frequent_updates_of_full_metadata_do_not_prevent_deletes) {
    stores_begin(1);
    fill_metadata(1);
    stores_start_all(3);
    stores_start(3, 0);
    for (size_t i = 0; i < 40; i++) {
        cr_assert_eq(henge_node_set_metadata(hosts[1].node, "a", value_of(METADATA_BYTES - i % 2)),
                     HENGE_OK);
        stores_run(STORES_KEEP_MS / 2);
    }
    cr_expect_gt(stores[0][0].deletes, 0);
}

Test(old_programs, metadata_can_grow_and_shrink_next_to_two_stores) {
    char key[8];
    stores_begin(2);
    stores_start_all(3);
    cr_assert_eq(henge_node_set_metadata(hosts[0].node, "a", value_of(METADATA_BYTES + 1)),
                 HENGE_FULL);
    cr_assert_eq(henge_node_set_metadata(hosts[0].node, "a", value_of(METADATA_BYTES)), HENGE_OK);
    for (int i = 0; i < PAIRS; i++) {
        (void)snprintf(key, sizeof(key), "k%d", i);
        cr_assert_eq(henge_node_set_metadata(hosts[1].node, key, "v"), HENGE_OK);
    }
    for (int i = 0; i < 3; i++) {
        stores_open(i, 1, "second");
    }
    stores_settle();
    cr_expect(stores[0][1].fetches > 0 && stores[0][1].deletes > 0);
    cr_assert_eq(henge_node_set_metadata(hosts[0].node, "a", NULL), HENGE_OK);
    stores_start(3, 0);
    stores_open(3, 1, "second");
    stores_settle();
    cr_expect_eq(stores_complete_share(3), 1);
}

/* Returns the cause of handoff_stalled, or NULL. */
static const char *stall_of(int host) {
    const struct henge_condition_state *condition =
        condition_of(hosts[host].node, "handoff_stalled");
    return condition != NULL ? condition->cause : NULL;
}

static struct henge_allocator real_allocator;
static uint32_t posts_attempted;

static void *fail_first_post(void *context, size_t bytes, size_t alignment,
                             enum henge_memory_tag tag) {
    const bool fails = bytes == sizeof(struct condition_post) && posts_attempted++ == 0;
    return fails ? NULL : real_allocator.alloc(context, bytes, alignment, tag);
}

Test(old_programs, a_source_that_serves_only_complete_ranges_is_reported) {
    stores_begin(2);
    for (int i = 0; i < 4; i++) {
        stores_start(i, i == 0 ? -1 : 0);
        stores[i][0].serves_only_complete = i == 1;
    }
    real_allocator = hosts[1].node->runtime->memory.allocator;
    hosts[1].node->runtime->memory.allocator.alloc = fail_first_post;
    stores_run(90000);
    cr_assert_not_null(stall_of(1));
    cr_expect_geq(posts_attempted, 2);
    cr_expect(strstr(stall_of(1), "henge_transfers_has") != NULL, "%s", stall_of(1));
    cr_expect_eq(stores[1][0].deletes, 0);
    stores_stop(1); /* and fix the application */
    stores_start(1, 0);
    stores_settle();
    stores_run(90000);
    for (int i = 0; i < 4; i++) {
        cr_expect_null(stall_of(i), "h%d", i);
    }
    cr_expect_gt(stores[1][0].deletes, 0);
}
