/* tests/unit/transfers/test_health.c - the condition data_incomplete and the metrics of the
 * transfers, on members with and without a store. */
#include "membership/state/store_marker.h"
#include "tests/unit/condition_lookup.h"
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>
#include <string.h>

enum { OWNERS = 4, ROUTER = OWNERS };

TestSuite(health, .fini = stores_end);

static void start_cluster(void) {
    stores_begin(3);
    for (int i = 0; i <= ROUTER; i++) {
        cr_assert_eq(henge_config_set(&hosts[i].config, "ring.policy", "storage", NULL, 0),
                     HENGE_OK);
    }
    stores_start_all(OWNERS);
    struct henge_reader *reader;
    hosts[ROUTER].config.weight = 0;
    hosts[ROUTER].config.ring_await_data = 0;
    cr_assert_eq(host_start(ROUTER), HENGE_OK);
    cr_assert_eq(host_join(ROUTER, 0, HOSTS_WAIT_MS), HENGE_OK);
    cr_assert_eq(henge_reader_create(hosts[ROUTER].node, "router", &reader), HENGE_OK);
    henge_reader_destroy(reader);
    stores_run(2000);
}

/* `cause` is a part of the expected text, or NULL if no running member may have the condition. */
static void expect_everywhere(const char *cause, const char *waiting_for) {
    for (int i = 0; i <= ROUTER; i++) {
        if (hosts[i].runtime == NULL) {
            continue;
        }
        const struct henge_condition_state *state = condition_of(hosts[i].node, "data_incomplete");
        const struct henge_stats stats = host_stats(i);
        cr_assert_eq(state != NULL, cause != NULL, "h%d: %s", i, state != NULL ? state->cause : "");
        cr_expect_str_eq(stats.transfers_waiting_for, waiting_for, "h%d", i);
        cr_expect_eq(stats.transfers_progress_percent == 100, cause == NULL, "h%d", i);
        if (state != NULL) {
            cr_expect(strstr(state->cause, cause) != NULL, "h%d: %s", i, state->cause);
            cr_expect(state->blocks_stability && !state->blocks_readiness);
        }
    }
}

Test(health, every_member_warns_until_a_restarted_owner_has_its_data) {
    start_cluster();
    expect_everywhere(NULL, "");
    stores_stop(1);
    cr_assert_eq(host_start(1), HENGE_OK);
    cr_assert_eq(host_join(1, 0, HOSTS_WAIT_MS), HENGE_OK);
    stores_run(2000);
    cr_expect_not_null(condition_of(hosts[ROUTER].node, "data_incomplete"), "it has no store yet");
    stores_open(1, 0, NULL);
    stores[1][0].is_stuck = true;
    stores_run(5000);
    expect_everywhere("h1 has only 0% of its data", "h1");
    stores_stop(1);
    stores_start(1, 0);
    stores_settle();
    expect_everywhere(NULL, "");
}

Test(health, a_dead_holder_is_named_and_eviction_is_the_last_resort) {
    start_cluster();
    stores_stop(2);
    stores_run(40000);
    expect_everywhere(NULL, "");
    stores_stop(1);
    stores_start(1, 0);
    stores[1][0].awaits_dead_sources = true;
    stores_run(20000);
    expect_everywhere("unavailable, because h1 cannot complete its data without h2", "h2");
    const char *remedy = condition_of(hosts[ROUTER].node, "data_incomplete")->remedy;
    cr_expect(strstr(remedy, "restart h2") == remedy && strstr(remedy, "last resort") != NULL);
    const struct henge_stats own = host_stats(1), other = host_stats(ROUTER);
    cr_expect(own.transfers_is_blocked && other.transfers_is_blocked);
    cr_expect_float_eq((double)own.transfers_progress_percent, 100 * stores_complete_share(1), 3);
    cr_expect_eq(other.transfers_progress_percent, own.transfers_progress_percent / 10 * 10);
    stores_start(2, 0);
    stores_stop(1); /* the model does not resume a fetch */
    stores_start(1, 0);
    stores_settle();
    expect_everywhere(NULL, "");
}

Test(health, a_joining_member_raises_no_warning) {
    start_cluster();
    stores_start(ROUTER + 1, 0);
    stores[ROUTER + 1][0].is_stuck = true;
    stores_run(5000);
    expect_everywhere(NULL, "");
}

Test(health, transfers_without_await_data_are_reported_on_a_member_that_owns_keys) {
    start_cluster();
    for (int i = 0; i <= ROUTER; i++) {
        cr_expect_null(condition_of(hosts[i].node, "await_data_missing"));
    }
    stores_open(ROUTER, 0, NULL);
    hosts[ROUTER + 1].config.ring_await_data = 0;
    stores_start(ROUTER + 1, 0);
    stores_run(3000);
    cr_expect_null(condition_of(hosts[ROUTER].node, "await_data_missing"));
    const struct henge_condition_state *state =
        condition_of(hosts[ROUTER + 1].node, "await_data_missing");
    cr_assert_not_null(state);
    cr_expect_not_null(strstr(state->remedy, "ring.await_data = yes"));
    cr_expect(state->severity == HENGE_SEVERITY_WARNING && !state->blocks_readiness &&
              !state->blocks_stability);
}

Test(health, a_planned_stop_gets_no_advice_to_evict) {
    start_cluster();
    cr_assert_eq(henge_node_prepare_restart(hosts[1].node, HOSTS_WAIT_MS), HENGE_OK);
    stores_stop(1);
    stores_run(40000);
    const struct henge_condition_state *down = condition_of(hosts[0].node, "members_down");
    cr_assert_not_null(down);
    cr_expect(strstr(down->cause, "h1 has stopped") != NULL, "%s", down->cause);
    cr_expect(strstr(down->remedy, "evict") == NULL, "%s", down->remedy);
    stores_stop(2);
    stores_run(40000);
    down = condition_of(hosts[0].node, "members_down");
    cr_expect(strstr(down->cause, "dead") != NULL, "h2 has crashed: %s", down->cause);
}

Test(health, a_drained_member_that_returns_is_reported_until_it_is_activated) {
    start_cluster();
    cr_assert_eq(henge_node_set_ring_state(hosts[3].node, HENGE_RING_DRAINING), HENGE_OK);
    cr_assert_eq(henge_node_keep_ring_settings(hosts[3].node), HENGE_OK);
    stores_settle();
    stores_run(20000);
    cr_expect_null(condition_of(hosts[3].node, "drained"), "it still owns keys");
    cr_assert_eq(henge_node_leave(hosts[3].node, HOSTS_WAIT_MS), HENGE_OK);
    stores_stop(3);
    stores_run(5000);
    stores_start(3, 0);
    stores_run(20000);
    const struct henge_condition_state *drained = condition_of(hosts[3].node, "drained");
    cr_assert(drained != nullptr && strstr(drained->remedy, "henge activate") != nullptr);
    cr_assert_eq(henge_node_set_ring_state(hosts[3].node, HENGE_RING_ACTIVE), HENGE_OK);
    stores_settle();
    cr_expect_null(condition_of(hosts[3].node, "drained"));
}

Test(marker, shortest_and_longest_markers_are_read) {
    struct marker longest;
    memset(&longest, UINT8_MAX, sizeof(longest));
    longest.is_clear = longest.is_covered = longest.is_restored = longest.is_tidy = true;
    longest.is_newcomer = longest.awaits_disk = longest.is_established = true;
    longest.is_in_memory = longest.is_expendable = longest.began_empty = true;
    longest.replicas = 8;
    longest.percent = 100;
    longest.standing = STANDING_TRUSTED;
    struct marker read;
    char text[STORE_MARKER_BYTES];
    cr_assert(marker_read("0 0 1 0000abcd 0", &read));
    cr_expect(read.digest == 0xabcd && read.replicas == 0);
    cr_expect_eq(read.origin, ORIGIN_UNNAMED);
    cr_expect(marker_read("0 0 1 0000abcd 0 9 64", &read) && read.replicas == 0);
    cr_expect_not(marker_read("0 0 1 0000abcd", &read));
    marker_write(&longest, text);
    cr_expect_eq(strlen(text), STORE_MARKER_BYTES - 1, "this much is reserved");
    cr_assert(marker_read(text, &read));
    cr_expect(read.replicas == 8 && read.percent == 100 && read.blocker == UINT32_MAX);
    cr_expect(read.origin == UINT64_MAX && read.is_established && read.unavailable == UINT8_MAX);
    cr_expect_eq(read.missing, MARKER_NO_MAJORITY);
    cr_expect(read.disk == UINT64_MAX && read.standing == STANDING_TRUSTED &&
              read.checks == UINT8_MAX);
    cr_expect(read.is_covered && read.is_restored && read.is_tidy && read.extent == UINT32_MAX);
}

Test(marker, a_share_survives_its_code) {
    cr_expect_eq(marker_share_of(marker_share_code(0)), 0);
    cr_expect_neq(marker_share_code(0), 0);
    for (int step = 0; step < 2000; step++) {
        const double share = 1.0 / (1 + 0.01 * step * step * step);
        const double ratio = marker_share_of(marker_share_code(share)) / share;
        cr_assert(ratio >= 0.875 && ratio <= 1.125, "%g", share);
    }
}
