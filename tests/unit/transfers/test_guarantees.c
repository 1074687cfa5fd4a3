/* tests/unit/transfers/test_guarantees.c - guarantees of henge/transfers.h that the data oracle
 * does not model. */
#include "base/random.h"
#include "services/transfers/transfers_internal.h"
#include "tests/support/hooked_allocator.h"
#include "tests/support/view_budget.h"
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

TestSuite(guarantees, .timeout = STORES_LIMIT_S, .fini = stores_end);

enum { OUTAGE_MS = 40000 }; /* long enough for a member to be declared dead and forgotten */

static uint32_t fetches_of(int first, int last) {
    uint32_t count = 0;
    for (int i = first; i <= last; i++) {
        count += stores[i][0].fetches;
    }
    return count;
}

Test(guarantees, a_lost_range_stays_incomplete_until_its_holder_is_evicted) {
    stores_begin(1);
    stores_start_all(4);
    stores_stop(3);
    stores_run(OUTAGE_MS);
    cr_expect_eq(fetches_of(0, 2), 0);
    stores_stop(2); /* a restart does not forget the holder, and a new member learns of it */
    stores_start(2, 0);
    stores_start(4, 0);
    stores_run(OUTAGE_MS);
    for (int i = 0; i <= 4; i++) {
        cr_expect(i == 3 || stores_complete_share(i) < 1, "h%d", i);
    }
    cr_expect_eq(henge_node_evict(hosts[1].node, "stranger"), HENGE_NOT_FOUND);
    cr_assert_eq(henge_node_evict(hosts[1].node, "h3"), HENGE_OK);
    stores_settle();
    for (int i = 0; i <= 4; i++) {
        cr_expect(i == 3 || stores_complete_share(i) == 1, "h%d", i);
    }
}

Test(guarantees, a_member_that_leaves_is_a_holder_unless_it_has_drained) {
    stores_begin(1);
    stores_start_all(4);
    cr_assert_eq(henge_node_set_ring_state(hosts[3].node, HENGE_RING_DRAINING), HENGE_OK);
    for (int i = 0; !stores[3][0].is_drained; i++) {
        cr_assert_lt(i, 10000);
        stores_run(20);
    }
    henge_transfers_destroy(stores[3][0].transfers);
    stores[3][0].transfers = NULL;
    stores_run(2000);
    cr_assert_eq(henge_node_leave(hosts[3].node, 1000), HENGE_OK);
    stores_stop(3);
    stores_run(1000);
    cr_expect_eq(henge_node_evict(hosts[0].node, "h3"), HENGE_NOT_FOUND);
    cr_assert_eq(henge_node_leave(hosts[2].node, 1000), HENGE_OK);
    stores_stop(2);
    stores_run(OUTAGE_MS);
    cr_expect_lt(stores_complete_share(0), 1);
    stores_start(2, 0);
    stores_settle();
    cr_expect_eq(stores_complete_share(2), 1);
}

Test(guarantees, dead_owners_count_as_sources_that_are_down) {
    stores_begin(3);
    stores_start_all(6);
    stores_stop(5);
    stores_run(OUTAGE_MS);
    for (int i = 0; i < 5; i++) {
        cr_expect_eq(stores[i][0].sources_down_max, 1);
        cr_expect_eq(stores_complete_share(i), 1);
    }
}

Test(guarantees, a_majority_is_counted_among_all_known_members) {
    stores_begin(3);
    stores_start_all(5);
    for (int stopped = 4; stopped >= 2; stopped--) {
        cr_expect(henge_transfers_sees_majority(stores[0][0].transfers));
        stores_stop(stopped);
        stores_run(OUTAGE_MS);
    }
    cr_expect_not(henge_transfers_sees_majority(stores[0][0].transfers));
    stores_stop(0);
    stores_start(0, 1);
    stores_run(5000);
    cr_expect_not(henge_transfers_sees_majority(stores[0][0].transfers), "after a restart");
    cr_assert_eq(henge_node_evict(hosts[1].node, "h3"), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[1].node, "h4"), HENGE_OK);
    stores_run(10000);
    cr_expect(henge_transfers_sees_majority(stores[0][0].transfers), "two of three");
}

enum { MEMBERS = 4, JOINER = MEMBERS, SMALL_BYTES = 400 };

static bool drop_large_to_joiner(struct host_datagram *datagram) {
    return datagram->to != JOINER || datagram->bytes <= SMALL_BYTES;
}

/* The member list reaches the joiner neither by stream nor by datagram. */
static void expect_no_majority_until_joined(const char *role) {
    char value[SMALL_BYTES] = {0};
    memset(value, 'x', sizeof(value) - 1);
    stores_begin(3);
    stores_options.role = role;
    for (int i = 0; role != NULL && i <= JOINER; i++) {
        struct henge_config *config = &hosts[i].config;
        (void)snprintf(config->role, sizeof(config->role), "%s", role);
        (void)snprintf(config->ring_roles, sizeof(config->ring_roles), "%s", role);
    }
    stores_start_all(MEMBERS);
    for (int i = 0; i < MEMBERS; i++) {
        cr_assert_eq(henge_node_set_metadata(hosts[i].node, "a", value), HENGE_OK);
    }
    stores_run(15000);

    cr_assert_eq(host_start(JOINER), HENGE_OK);
    hosts[JOINER].has_no_streams = true;
    hosts_tap = drop_large_to_joiner;
    cr_assert_eq(host_join(JOINER, 0, 1000), HENGE_TIMEOUT);
    stores_open(JOINER, 0, NULL);
    stores_run(1000);
    cr_assert_eq(host_stats(JOINER).is_joined, 0U);
    cr_expect_not(henge_transfers_sees_majority(stores[JOINER][0].transfers));

    hosts[JOINER].has_no_streams = false;
    hosts_tap = NULL;
    stores_run(30000);
    cr_assert_eq(host_stats(JOINER).is_joined, 1U);
    cr_expect(henge_transfers_sees_majority(stores[JOINER][0].transfers));
}

Test(guarantees, a_part_of_the_member_list_is_no_majority) {
    expect_no_majority_until_joined(NULL);
}

Test(guarantees, a_part_of_the_member_list_is_no_majority_of_a_role) {
    expect_no_majority_until_joined("storage");
}

Test(guarantees, a_reboot_within_the_removal_delay_copies_nothing_to_other_members) {
    stores_begin(3);
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_removal_delay_ms = 120000;
    }
    stores_start_all(6);
    stores_run(15000);
    stores_stop(5);
    stores_run(60000);
    stores_start(5, 0);
    stores_settle();
    cr_expect_eq(fetches_of(0, 4), 0);
    cr_expect_gt(fetches_of(5, 5), 0);
    cr_expect_eq(stores_complete_share(5), 1);
}

/* Each range of the new member is filled once, and handed off to each of its three owners. */
Test(guarantees, a_join_fetches_only_the_ranges_that_move) {
    stores_begin(3);
    stores_start_all(12);
    stores_options.is_empty = true;
    stores_start(12, 0);
    stores_settle();
    const uint32_t ranges = 3 * hosts[12].config.vnodes;
    cr_expect_geq(fetches_of(0, 12), 3 * ranges);
    cr_expect_leq(fetches_of(0, 12), 5 * ranges);
}

Test(guarantees, clients_that_come_and_go_do_not_delay_repair) {
    stores_begin(3);
    stores_start_all(5);
    hosts[9].config.weight = hosts[9].config.ring_await_data = 0;
    for (int round = 0; round < 40; round++) {
        if (round == 2) {
            stores_stop(4);
            stores_start(5, 0);
        }
        cr_assert_eq(host_start(9), HENGE_OK);
        cr_assert_eq(host_join(9, 0, HOSTS_WAIT_MS), HENGE_OK);
        if (round % 2 == 0) {
            stores_open(9, 0, NULL);
        }
        stores_run(400);
        cr_assert_eq(henge_node_leave(hosts[9].node, 1000), HENGE_OK);
        stores_stop(9);
        stores_run(400);
    }
    cr_expect_eq(stores_complete_share(0), 1);
    cr_expect_eq(stores_complete_share(5), 1);
    cr_expect_gt(stores[5][0].deletes, 0);
}

Test(guarantees, stores_of_one_node_pair_by_name_and_progress_separately) {
    static const char *const names[] = {"users", "orders"};
    stores_begin(1);
    for (int host = 0; host < 2; host++) {
        cr_assert_eq(host_start(host), HENGE_OK);
        cr_assert(host == 0 || host_join(host, 0, HOSTS_WAIT_MS) == HENGE_OK);
        stores_open(host, host, names[host]); /* in opposite orders */
        stores_open(host, 1 - host, names[1 - host]);
    }
    stores_settle();
    stores[0][1].is_stuck = true;
    cr_assert_eq(henge_node_set_ring_state(hosts[1].node, HENGE_RING_DRAINING), HENGE_OK);
    stores_run(20000);
    cr_expect(stores[1][0].is_drained);
    cr_expect_not(stores[1][1].is_drained);
}

Test(guarantees, a_pinned_view_holds_back_handoffs_and_deletes) {
    struct henge_reader *reader;
    const struct henge_view *view;
    stores_begin(1);
    stores_start_all(2);
    cr_assert_eq(henge_reader_create(hosts[1].node, "slow", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    henge_view_pin(view);
    henge_reader_end(reader);
    cr_assert_eq(henge_node_set_weight(hosts[1].node, 0), HENGE_OK);
    stores_run(20000);
    cr_expect_eq(stores[1][0].deletes, 0);
    stores_reset_counts();
    henge_view_unpin(view);
    henge_reader_destroy(reader);
    stores_settle();
    cr_expect_gt(stores[0][0].fetches, 0, "a write may have been accepted after the first fetch");
    cr_expect_gt(stores[1][0].deletes, 0);
}

Test(guarantees, a_damaged_state_file_is_set_aside_and_everything_is_handed_off) {
    char aside[160];
    stores_begin(1);
    stores_start_all(3);
    stores_run(15000);
    for (int is_damaged = 0; is_damaged <= 1; is_damaged++) {
        stores_stop(2);
        (void)snprintf(aside, sizeof(aside), "%s.unused", stores_state_file(2));
        cr_assert(!is_damaged || truncate(stores_state_file(2), 100) == 0);
        stores_start(2, 0);
        stores_settle();
        cr_expect_eq(access(aside, F_OK) == 0, is_damaged);
        cr_expect_eq(stores[2][0].deletes > 0, is_damaged);
    }
}

static void note_other_names(void *is_logged, enum henge_log_level, const char *line) {
    *(bool *)is_logged |= strstr(line, "their transfers have other names: h2. Use") != nullptr;
}

Test(guarantees, a_store_is_not_mistaken_for_one_that_has_not_been_created_yet) {
    static bool is_logged;
    static const struct henge_log log = {.size_bytes = sizeof(log),
                                         .context = &is_logged,
                                         .level = HENGE_LOG_WARN,
                                         .write = note_other_names};
    stores_begin(1);
    hosts[0].log = &log;
    stores_start_all(2);
    hosts[2].config.ring_await_data = 0;
    cr_assert_eq(host_start(2), HENGE_OK);
    cr_assert_eq(host_join(2, 0, HOSTS_WAIT_MS), HENGE_OK);
    stores_open(2, 0, "index");
    stores_run(20000);
    cr_expect_eq(stores[0][0].deletes + stores[1][0].deletes, 0);
    cr_expect(is_logged);
}

Test(guarantees, an_aborted_join_leaves_no_holder_behind) {
    stores_begin(3);
    stores_start_all(3);
    for (int i = 0; i < 3; i++) {
        stores[i][0].is_stuck = true;
    }
    stores_start(3, 0);
    stores[3][0].is_stuck = true;
    stores_run(5000);
    cr_assert_gt(fetches_of(0, 2), 0, "it has offered what it may store");
    cr_assert_eq(henge_node_leave(hosts[3].node, 1000), HENGE_OK);
    stores_stop(3);
    stores_run(5000);
    cr_expect_eq(henge_node_evict(hosts[0].node, "h3"), HENGE_NOT_FOUND);
}

Test(guarantees, a_state_file_is_not_trusted_after_a_run_without_it_or_for_a_drain) {
    stores_begin(1);
    stores_start_all(3);
    stores_run(15000);
    stores_stop(2);
    cr_assert_eq(host_start(2), HENGE_OK); /* as an older release would, it writes no state file */
    stores_run(1000);
    host_stop(2);
    stores_start(2, 0);
    stores_settle();
    cr_expect_gt(stores[2][0].deletes, 0);
    stores_run(15000);
    stores_stop(2);
    stores_start(2, 0);
    stores_settle();
    stores_reset_counts();
    cr_assert_eq(henge_node_set_ring_state(hosts[2].node, HENGE_RING_DRAINING), HENGE_OK);
    stores_settle();
    cr_expect(stores[2][0].is_drained);
    cr_expect_geq(fetches_of(0, 1), 3 * hosts[2].config.vnodes, "every range, not only its own");
}

Test(guarantees, a_state_file_is_not_trusted_without_the_generation_file) {
    char path[512];
    stores_begin(1);
    stores_start_all(3);
    stores_run(15000);
    stores_stop(2);
    (void)snprintf(path, sizeof(path), "%s/h2.generation", hosts[2].config.data_dir);
    cr_assert_eq(remove(path), 0);
    stores_reset_counts();
    stores_start(2, 0);
    stores_settle();
    cr_expect_geq(fetches_of(0, 1), 2 * hosts[2].config.vnodes, "every range is handed off");
}

Test(guarantees, nothing_is_deleted_while_no_view_can_be_published) {
    struct henge_reader *reader;
    const struct henge_view *view;
    stores_begin(1);
    hosts[0].config.live_views_max = 2;
    stores_options.keep_ms = 30000;
    stores_start_all(2);
    view_budget_exhaust(hosts[0].node->gossip);
    cr_assert_eq(henge_reader_create(hosts[0].node, "slow", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    henge_view_pin(view);
    henge_reader_end(reader);
    cr_assert_eq(henge_node_set_metadata(hosts[0].node, "fills", "the last view"), HENGE_OK);
    stores_stop(1);
    stores_start(1, 0);
    stores_run(60000);
    cr_expect_eq(stores[0][0].deletes, 0, "the owner has restarted since its receipts");
    henge_view_unpin(view);
    henge_reader_destroy(reader);
    stores_run(60000);
    cr_expect_gt(stores[0][0].deletes, 0);
}

Test(guarantees, workers_see_a_lost_range_before_the_next_poll) {
    struct henge_reader *reader;
    const struct henge_view *view;
    stores_begin(3);
    hosts[1].config.ring_await_data = 0; /* so that a weight of 0 takes effect immediately */
    stores_start_all(2);
    cr_assert_eq(henge_reader_create(hosts[1].node, "worker", &reader), HENGE_OK);
    for (unsigned step = 0; step < 3; step++) { /* owned, lost, and regained without its writes */
        henge_reader_begin(reader, &view);
        cr_expect_eq(henge_transfers_view_has(stores[1][0].transfers, view, 41, 42), step == 0);
        henge_reader_end(reader);
        cr_assert_eq(henge_node_set_weight(hosts[1].node, step), HENGE_OK);
    }
    henge_reader_destroy(reader);
}

/* Two members join together, so the owners cannot stand in for each other. */
Test(guarantees, a_fill_does_not_wait_for_a_handoff_from_one_owner) {
    stores_begin(3);
    stores_start_all(3);
    stores_options.fetches_max = 1;
    for (int host = 3; host < 5; host++) {
        stores_start(host, 0);
        stores[host][0].avoids_host_0 = true;
    }
    stores_run(60000);
    cr_expect_eq(stores_complete_share(3), 1);
    cr_expect_eq(stores_complete_share(4), 1);
}

/* Loses what h3 sends once it says that it has handed off. */
static bool silence_clear_h3(struct host_datagram *datagram) {
    const struct henge_transfers *transfers = stores[3][0].transfers;
    return datagram->from != 3 || !transfers->self->marker.is_clear;
}

Test(guarantees, a_member_is_not_drained_before_another_one_knows) {
    stores_begin(1);
    stores_start_all(4);
    hosts_tap = silence_clear_h3;
    cr_assert_eq(henge_node_set_ring_state(hosts[3].node, HENGE_RING_DRAINING), HENGE_OK);
    stores_run(3000);
    cr_assert(stores[3][0].transfers->self->marker.is_clear);
    cr_expect_not(stores[3][0].is_drained);
    hosts_tap = NULL;
    stores_run(60000);
    cr_expect(stores[3][0].is_drained);
}

Test(guarantees, a_client_that_has_closed_its_store_does_not_block_a_fill) {
    stores_begin(1);
    stores_start_all(2);
    hosts[2].config.weight = 0;
    stores_options.is_empty = true;
    stores_start(2, 0);
    stores_options.is_empty = false;
    stores_run(1000);
    henge_transfers_destroy(stores[2][0].transfers);
    stores[2][0].transfers = NULL;
    stores_stop(1);
    stores_start(1, 0);
    stores_settle();
    cr_expect_eq(stores_complete_share(1), 1);
}

/* --- Without memory --- */

static struct random failures;
static bool is_short_of_memory;

static bool should_fail(size_t bytes, enum henge_memory_tag tag) {
    (void)bytes;
    return is_short_of_memory && tag == HENGE_MEMORY_CORE && random_below(&failures, 30) == 0;
}

static const struct henge_allocator allocator = HOOKED_ALLOCATOR(.should_fail = should_fail);

Test(guarantees, stores_recover_from_failed_allocations) {
    stores_begin(3);
    failures = random_of_seed(1);
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].allocator = &allocator;
    }
    stores_start_all(5);
    for (int host = 5; host < 9; host++) {
        stores_start(host, 0);
        stores_stop(host - 4);
        is_short_of_memory = true;
        stores_run(20000);
        is_short_of_memory = false;
        stores_settle();
        cr_expect_eq(stores_complete_share(0), 1);
        cr_expect_eq(stores_complete_share(host), 1);
        cr_expect_gt(stores[host][0].deletes, 0);
    }
}
