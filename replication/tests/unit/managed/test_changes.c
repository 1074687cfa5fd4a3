/* replication/tests/unit/managed/test_changes.c - initialization, conversion and planned
 * changes. */
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(managed_changes, .timeout = 240);

Test(managed_changes, initialization_moves_nothing) {
    struct fleet *fleet = fleet_settled(4);
    struct henge_history_entry entry = {.size_bytes = sizeof(entry)};
    fleet_expect_in_place(fleet);
    const struct fleet_counts counts = fleet_take_counts(fleet);
    cr_expect(counts.full_fetches == 0 && counts.missed_fetches == 0 && counts.keys_deleted == 0);
    const struct henge_topology_status status = fleet_status(fleet, 3);
    cr_expect(status.cluster_id != 0 && status.replicas == 3 && status.is_ready);
    cr_expect_eq(status.store, HENGE_STORE_OK);
    cr_expect_str_eq(status.coordinator, "m0");
    cr_assert_eq(henge_topology_history_at(fleet->members[3].topology, 0, &entry), HENGE_OK);
    cr_expect(entry.epoch == status.epoch && strstr(fleet->log, entry.summary) != NULL);
    cr_expect_eq(henge_topology_history_at(fleet->members[3].topology, 64, &entry),
                 HENGE_NOT_FOUND);
    fleet_destroy(fleet);
}

Test(managed_changes, a_joining_member_fetches_and_the_others_delete_later) {
    struct fleet *fleet = fleet_settled(3);
    fleet->config.ring_await_data = 1; /* must not keep it JOINING forever */
    fleet->members[3].fetches_left = 20;
    fleet_start(fleet, 3);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).progress > 0);
    cr_expect(fleet_status(fleet, 0).waiting_for == 1 && fleet_roster(fleet, 0, 3).is_fetching);
    cr_expect_eq(fleet_status(fleet, 0).moved_bytes, 0, "this application counts no bytes");
    cr_expect(fleet_write(fleet, 2) == FLEET_KEYS / 2);
    cr_expect(fleet->members[3].fetches[0].sources_needed == 2);
    fleet->members[3].fetches_left = UINT32_MAX;
    fleet_settle(fleet, 4);
    const uint32_t fetches = fleet->members[3].counts.full_fetches;
    const struct fleet_counts counts = fleet_take_counts(fleet);
    cr_expect(counts.full_fetches == fetches && counts.keys_deleted == 0);
    fleet_expect_in_place(fleet);
    cr_expect(fleet_take_counts(fleet).keys_deleted > 0);
    fleet_destroy(fleet);
}

Test(managed_changes, a_drain_ends_with_one_event) {
    struct fleet *fleet = fleet_settled(4);
    const struct henge_change drain = {
        .size_bytes = sizeof(drain), .kind = HENGE_CHANGE_DRAIN, .name = "m1"};
    struct henge_topology_plan plan = {.size_bytes = sizeof(plan)};
    cr_assert_eq(henge_topology_plan(fleet->members[2].topology, &drain, 1, &plan, NULL, 0),
                 HENGE_OK);
    cr_expect(plan.copies > 0.3 && plan.copies <= 1 && plan.receivers > 0);
    cr_assert_eq(henge_node_set_ring_state(fleet->members[1].node, HENGE_RING_DRAINING), HENGE_OK);
    FLEET_AWAIT(fleet, fleet->members[1].counts.drained > 0);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    cr_expect(fleet_take_counts(fleet).drained == 1);
    cr_expect_eq(fleet_change(fleet, 2, HENGE_CHANGE_DRAIN, "m2", NULL), HENGE_REFUSED);
    fleet_destroy(fleet);
}

Test(managed_changes, a_replacement_moves_data_only_to_the_new_member) {
    struct fleet *fleet = fleet_settled(4);
    fleet_kill(fleet, 1);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    cr_assert_eq(fleet_change(fleet, 3, HENGE_CHANGE_REPLACE, "m1", "m4"), HENGE_OK);
    fleet_start(fleet, 4);
    fleet_settle(fleet, 4);
    cr_expect_str_eq(fleet_roster(fleet, 0, 4).tokens_of, "m1");
    fleet_expect_in_place(fleet);
    const uint32_t copied = fleet->members[4].counts.keys_copied;
    const struct fleet_counts counts = fleet_take_counts(fleet);
    cr_expect(copied > 0 && counts.keys_copied == copied && counts.keys_deleted == 0);
    fleet_destroy(fleet);
}

Test(managed_changes, an_abort_discards_the_progress) {
    struct fleet *fleet = fleet_settled(3);
    struct fleet_member *joiner = &fleet->members[3];
    joiner->fetches_left = 20;
    fleet_start(fleet, 3);
    FLEET_AWAIT(fleet, strstr(fleet->log, "stalled, waiting for m3") != NULL);
    cr_assert_eq(fleet_change(fleet, 1, HENGE_CHANGE_ABORT, NULL, NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    cr_expect(joiner->counts.keys_copied > 0 && joiner->counts.cancelled == FLEET_FETCHES);
    cr_expect(fleet_write(fleet, 1) == FLEET_KEYS);
    joiner->fetches_left = UINT32_MAX;
    cr_assert_eq(fleet_change(fleet, 1, HENGE_CHANGE_JOIN, "m3", NULL), HENGE_OK);
    fleet_settle(fleet, 4);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

/* The member sees neither the abort nor any ring but the same one again. */
Test(managed_changes, an_abort_counts_even_if_its_epoch_is_skipped) {
    struct fleet *fleet = fleet_settled(3);
    struct fleet_member *joiner = &fleet->members[3];
    joiner->fetches_left = 20;
    fleet_start(fleet, 3);
    FLEET_AWAIT(fleet, joiner->fetches_left == 0);
    struct henge_topology *paused = joiner->topology;
    joiner->topology = NULL;
    cr_assert_eq(fleet_change(fleet, 1, HENGE_CHANGE_ABORT, NULL, NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    cr_expect(fleet_write(fleet, 1) == FLEET_KEYS);
    cr_assert_eq(fleet_change(fleet, 1, HENGE_CHANGE_JOIN, "m3", NULL), HENGE_OK);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).change_epoch != 0);
    fleet_run(fleet, 500);
    joiner->topology = paused;
    joiner->fetches_left = UINT32_MAX;
    fleet_settle(fleet, 4);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_changes, a_hold_postpones_taking_a_member_out) {
    struct fleet *fleet = fleet_create(2, NULL);
    fleet->options.init_members = 5;
    fleet->options.out_after_ms = 5000;
    for (uint32_t i = 0; i < 5; i++) {
        fleet_start(fleet, i);
    }
    fleet_settle(fleet, 5);
    cr_assert(fleet_write(fleet, 1) == FLEET_KEYS);
    cr_assert_eq(fleet_change(fleet, 4, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_OK);
    fleet_kill(fleet, 0);
    fleet_run(fleet, 20000);
    const struct henge_topology_status status = fleet_status(fleet, 1);
    cr_expect(status.is_held && status.down == 1 && status.members == 5);
    cr_expect(fleet_take_counts(fleet).full_fetches == 0);
    cr_assert_eq(fleet_change(fleet, 4, HENGE_CHANGE_RELEASE, NULL, NULL), HENGE_OK);
    fleet_settle(fleet, 4);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

/* Returns how many fetches there were. Unless `arrives`, they stay open. */
static uint32_t run_transfers(struct fleet *fleet, struct henge_transfers *const *all,
                              uint32_t count, bool arrives) {
    uint32_t fetches = 0;
    for (uint32_t tick = 0; tick < 200; tick++) {
        for (uint32_t i = 0; i < count; i++) {
            struct henge_transfer_event event;
            uint64_t next_ns;
            cr_assert_eq(henge_transfers_poll(all[i], fleet->now_ns, &next_ns), HENGE_OK);
            while (arrives && henge_transfers_next(all[i], &event) == HENGE_OK) {
                fetches += event.type == HENGE_TRANSFER_FETCH &&
                           henge_transfers_arrived(all[i], event.id) == HENGE_OK;
            }
        }
        fleet_run(fleet, 50);
    }
    return fetches;
}

Test(managed_changes, a_conversion_waits_for_the_transfers_and_moves_nothing) {
    enum { COUNT = 4 };
    struct fleet *fleet = fleet_create(3, NULL);
    struct henge_transfers *transfers[COUNT];
    for (uint32_t i = 0; i < COUNT; i++) {
        fleet_start(fleet, i);
        cr_assert_eq(henge_transfers_create(fleet->members[i].node, NULL, &transfers[i]), HENGE_OK);
    }
    cr_assert_eq(henge_transfers_initialize(transfers[0]), HENGE_OK);
    (void)run_transfers(fleet, transfers, COUNT, false);
    cr_expect(fleet_status(fleet, 0).epoch == 0 && fleet_admitted(fleet, 0) == 0);
    cr_expect_eq(fleet_change(fleet, 1, HENGE_CHANGE_INIT, NULL, NULL), HENGE_REFUSED);
    cr_expect(run_transfers(fleet, transfers, COUNT, true) > 0);
    cr_assert_eq(fleet_change(fleet, 1, HENGE_CHANGE_INIT, NULL, NULL), HENGE_OK, "%s",
                 fleet_log_tail(fleet));
    cr_expect(run_transfers(fleet, transfers, COUNT, true) == 0);
    for (uint32_t i = 0; i < COUNT; i++) {
        henge_transfers_destroy(transfers[i]);
    }
    fleet_settle(fleet, COUNT);
    const struct fleet_counts counts = fleet_take_counts(fleet);
    cr_expect(counts.full_fetches == 0 && counts.missed_fetches == 0);
    cr_expect(fleet_write(fleet, 1) == FLEET_KEYS);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_changes, an_observer_follows_the_roster_without_joining_it) {
    struct fleet *fleet = fleet_settled(3);
    fleet->options.is_observer = true;
    fleet_start(fleet, 3);
    fleet_run(fleet, 10000);
    const struct henge_topology_status status = fleet_status(fleet, 3);
    cr_expect(status.members == 3 && status.is_settled && status.store == HENGE_STORE_OK);
    cr_expect_eq(fleet_change(fleet, 3, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_UNSUPPORTED);
    fleet_destroy(fleet);
}
