/* tests/unit/transfers/test_departures.c - drains, weights of 0 and failing members leave enough
 * owners, and hand off their data first. */
#include "henge/henge.h"
#include "tests/unit/transfers/quorum_stores.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

TestSuite(departures, .init = init, .fini = stores_end);

static struct henge_member self_of(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_member self;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    cr_assert_eq(henge_members_by_slot(view, henge_view_self(view), &self), HENGE_OK);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return (struct henge_member){.weight = self.weight, .ring_state = self.ring_state};
}

static bool shows(int host, enum henge_ring_state state, unsigned weight) {
    return self_of(host).ring_state == state && self_of(host).weight == weight;
}

static bool has_kept_everything(int host) {
    return shows(host, HENGE_RING_ACTIVE, 1) && !stores[host][0].is_drained &&
           stores[host][0].deletes == 0;
}

static void drain(int host) {
    cr_assert_eq(henge_node_set_ring_state(hosts[host].node, HENGE_RING_DRAINING), HENGE_OK);
}

static void set_weight(int host, unsigned weight) {
    cr_assert_eq(henge_node_set_weight(hosts[host].node, weight), HENGE_OK);
}

Test(departures, just_enough_simultaneous_drains_are_withdrawn) {
    form(4);
    for (int host = 1; host < 4; host++) {
        drain(host);
    }
    run(20 * SECOND);
    cr_assert(has_kept_everything(1) && has_kept_everything(2));
    cr_expect(stores[3][0].is_drained);
}

Test(departures, a_later_member_withdraws_if_an_earlier_one_cannot) {
    form(4);
    cr_assert_eq(henge_node_force_drain(hosts[1].node), HENGE_OK);
    drain(2);
    run(20 * SECOND);
    cr_expect(stores[1][0].is_drained && has_kept_everything(2));
}

Test(departures, a_withdrawal_survives_a_restart) {
    form(3);
    drain(1);
    set_weight(1, 0);
    cr_assert_eq(henge_node_keep_ring_settings(hosts[1].node), HENGE_OK);
    run(5 * SECOND);
    start_empty(3, 0);
    stores_settle();
    restart(1, 0);
    run(20 * SECOND);
    cr_expect(shows(1, HENGE_RING_ACTIVE, 1));
}

Test(departures, the_last_owners_keep_their_weight_and_do_not_shed) {
    form(3);
    set_weight(1, 0);
    run(10 * SECOND);
    cr_assert(has_kept_everything(1));
    cr_assert_eq(henge_node_set_health(hosts[2].node, HENGE_FAILING), HENGE_OK);
    for (int i = 0; i < 100; i++) {
        stores_run(100);
        cr_assert(has_kept_everything(2));
    }
}

Test(departures, without_await_data_a_weight_returns_before_anything_is_deleted) {
    for (int host = 0; host < 3; host++) {
        hosts[host].config.ring_await_data = 0;
    }
    stores_options.settle_ms = stores_options.keep_ms = 1;
    form(3);
    set_weight(1, 0);
    cr_expect(shows(1, HENGE_RING_ACTIVE, 0));
    run(10 * SECOND);
    cr_assert(has_kept_everything(1));
}

Test(departures, a_forced_drain_finishes_and_health_warns) {
    form(3);
    cr_expect_not(has_cause(0, "too_few_owners", ""));
    cr_assert_eq(henge_node_force_drain(hosts[2].node), HENGE_OK);
    run(20 * SECOND);
    cr_expect(stores[2][0].is_drained);
    cr_expect(has_cause(0, "too_few_owners", "only 2"));
}

/* The last of four members has asked for weight 0, while the others' fetches are stuck. */
static void expect_handoff(void) {
    run(10 * SECOND);
    cr_assert(shows(3, HENGE_RING_DRAINING, 1));
    cr_expect_eq(stores_complete_share(3), 1);
    set_stuck(false);
    for (int host = 0; host < 3; host++) { /* which ends the fetches that were stuck */
        restart(host, 3);
    }
    run(30 * SECOND);
    cr_expect(shows(3, HENGE_RING_ACTIVE, 0));
    cr_expect(!stores[3][0].is_drained && stores[3][0].deletes > 0);
}

Test(departures, a_weight_of_0_hands_off_first) {
    form(4);
    set_stuck(true);
    set_weight(3, 0);
    expect_handoff();
}

Test(departures, a_failing_member_hands_off_first) {
    form(4);
    set_stuck(true);
    cr_assert_eq(henge_node_set_health(hosts[3].node, HENGE_FAILING), HENGE_OK);
    expect_handoff();
}

Test(departures, a_restart_with_weight_0_hands_off_first) {
    form(4);
    set_stuck(true);
    hosts[3].config.weight = 0;
    restart(3, 0);
    expect_handoff();
}

Test(departures, a_handoff_is_not_saved_as_a_drain) {
    form(4);
    set_stuck(true);
    set_weight(3, 0);
    cr_assert_eq(henge_node_keep_ring_settings(hosts[3].node), HENGE_OK);
    restart(3, 0);
    expect_handoff();
}

/* Returns whether the first three hosts stay complete when the fourth cancels its drain. */
static bool are_complete_after_cancelling(void) {
    bool are_complete = true;
    run(5 * SECOND);
    for (int host = 0; host < 3; host++) {
        cr_assert_eq(state_of(host), HENGE_TRANSFERS_COMPLETE);
    }
    set_stuck(true);
    cr_assert_eq(henge_node_set_ring_state(hosts[3].node, HENGE_RING_ACTIVE), HENGE_OK);
    run(5 * SECOND);
    for (int host = 0; host < 3; host++) {
        are_complete &= state_of(host) == HENGE_TRANSFERS_COMPLETE;
    }
    return are_complete;
}

/* A write can have missed both the successor of h4 and h3, which now form a quorum. */
Test(departures, successors_fetch_again_if_an_overlapping_drain_is_cancelled) {
    form(5);
    drain(3);
    drain_and_leave(4);
    cr_expect_not(are_complete_after_cancelling());
}

Test(departures, successors_stay_complete_if_a_later_drain_is_cancelled) {
    form(5);
    drain_and_leave(4);
    run(5 * SECOND);
    drain(3);
    cr_expect(are_complete_after_cancelling());
}

/* The engine's threads may serve requests while the one that polls is stuck. */
Test(departures, a_stalled_successor_is_incomplete_once_its_node_sees_the_cancellation) {
    form(5);
    drain(3);
    drain_and_leave(4);
    run(5 * SECOND);
    cr_assert_eq(stores_complete_share(0), 1);
    stores[0][0].is_hung = true;
    cr_assert_eq(henge_node_set_ring_state(hosts[3].node, HENGE_RING_ACTIVE), HENGE_OK);
    run(3 * SECOND);
    cr_expect_eq(stores_complete_share(0), 0);
}

Test(departures, a_stalled_owner_is_incomplete_once_its_ranges_have_moved_away_and_back) {
    form(5);
    stores[0][0].is_hung = true;
    set_weight(1, 4);
    run(3 * SECOND);
    set_weight(1, 1);
    run(3 * SECOND);
    cr_expect_eq(stores_complete_share(0), 0);
}

/* A write that h0 and h1 have acknowledged can have missed both h3 and its successor. */
Test(departures, a_leaving_and_a_pending_owner_cannot_refill_a_copy_even_without_the_option) {
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_route route;
    stores_options.has_quorum_writes = false;
    set_removal_delay(LONG_DELAY);
    form(4);
    drain(3);
    run(15 * SECOND);
    stores_stop(1);
    stores_stop(0);
    stores_wipe(0);
    start_empty(0, 2);
    run(60 * SECOND);
    cr_expect_gt(stores_complete_share(0), 0);
    cr_assert_eq(henge_reader_create(hosts[0].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    for (uint64_t hash = 1, i = 0; i < SAMPLES; i++, hash += UINT64_MAX / SAMPLES) {
        cr_assert_eq(henge_ring_owners(ring, hash, 3, &route), HENGE_OK);
        cr_assert(henge_route_has(&route, henge_ring_slot_of(ring, "h2")) ||
                  !henge_transfers_has(stores[0][0].transfers, hash - 1, hash));
    }
    henge_reader_end(reader);
    henge_reader_destroy(reader);
}

/* Returns "40%: TEXT", or "none". */
static const char *progress_of(int host) {
    static char line[2 * HENGE_REASON_BYTES];
    char text[HENGE_REASON_BYTES];
    uint32_t percent;
    const enum henge_status status =
        henge_node_move_progress(hosts[host].node, &percent, text, sizeof(text));
    cr_assert(status == HENGE_OK || status == HENGE_NOT_FOUND);
    (void)snprintf(line, sizeof(line), "%u%%: %s", percent, text);
    return status == HENGE_OK ? line : "none";
}

Test(departures, a_drain_reports_its_progress_and_whom_it_waits_for) {
    form(4);
    cr_expect_str_eq(progress_of(3), "none");
    stores[1][0].is_stuck = true;
    drain(3);
    run(10 * SECOND);
    const char *stuck = progress_of(3);
    const long percent = strtol(stuck, nullptr, 10);
    cr_expect(percent > 0 && percent < 100, "%s", stuck);
    cr_expect_not_null(strstr(stuck, ": waiting for h1 to take over its data"), "%s", stuck);
    cr_assert_eq(henge_node_set_ring_state(hosts[3].node, HENGE_RING_ACTIVE), HENGE_OK);
    run(10 * SECOND);
    cr_expect_str_eq(progress_of(3), "none");
}
