/* A topology with partitions: initialization, planned changes, and conversion from a ring. */
#include "henge/conditions.h"
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <string.h>

static struct fleet *partitioned(uint32_t count) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->options.placement = HENGE_PLACEMENT_PARTITIONS;
    return fleet_form(fleet, count);
}

static bool has_condition(const struct fleet *fleet, uint32_t index, const char *name) {
    return henge_condition_is_active(fleet->members[index].node, name);
}

static uint8_t format_of(const struct fleet *fleet) {
    return fleet_stored(fleet).record[4];
}

static void pause_fetches(struct fleet *fleet, bool is_paused) {
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        fleet->members[i].fetches_left = is_paused ? 0 : UINT32_MAX;
    }
}

Test(partitions, keys_follow_joins_drains_and_failures) {
    struct fleet *fleet = partitioned(4);
    const uint32_t first = fleet_status(fleet, 0).partitions;
    cr_assert(first != 0 && format_of(fleet) == 2);
    fleet_expect_in_place(fleet);
    fleet_start(fleet, 4);
    fleet_settle(fleet, 5);
    cr_expect(fleet_status(fleet, 0).partitions >= first);
    fleet_expect_in_place(fleet);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_DRAIN, "m1", NULL) == HENGE_OK);
    fleet_settle(fleet, 4);
    fleet_expect_in_place(fleet);
    fleet_kill(fleet, 3);
    FLEET_AWAIT(fleet, fleet_write(fleet, 1) == FLEET_KEYS);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_OUT, "m3", NULL) == HENGE_OK);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

static bool has_switched_a_step(struct fleet *fleet) {
    struct henge_history_entry entry = {.size_bytes = sizeof(entry)};
    bool has_step = false;
    for (size_t i = 0; henge_topology_history_at(fleet->members[0].topology, i, &entry) == HENGE_OK;
         i++) {
        has_step |= strcmp(entry.summary, "step") == 0;
    }
    return has_step;
}

/* Scripts wait for the weight, and a backup begins by waiting until the topology is settled. */
Test(partitions, a_join_in_steps_is_unfinished_until_its_last_step) {
    struct fleet *fleet = partitioned(4);
    fleet_start(fleet, 4);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).change_epoch != 0);
    for (uint32_t i = 0; i < 10000 && fleet_status(fleet, 0).change_epoch != 0; i++) {
        cr_assert(fleet_roster(fleet, 0, 4).weight == 0 && !fleet_status(fleet, 0).is_settled);
        fleet_run(fleet, 20);
    }
    cr_expect(has_switched_a_step(fleet) && fleet_roster(fleet, 0, 4).weight == 1);
    fleet_destroy(fleet);
}

Test(partitions, a_joiner_may_be_destroyed_right_after_an_abort) {
    struct fleet *fleet = partitioned(4);
    fleet_start(fleet, 4);
    FLEET_AWAIT(fleet, has_switched_a_step(fleet));
    pause_fetches(fleet, true);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_ABORT, NULL, NULL) == HENGE_OK);
    fleet_kill(fleet, 4);
    pause_fetches(fleet, false);
    fleet_settle(fleet, 4);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(partitions, the_roster_and_an_abort_say_that_a_joiner_holds_data) {
    const struct henge_change change = {.size_bytes = sizeof(change), .kind = HENGE_CHANGE_ABORT};
    struct henge_topology_plan plan = {.size_bytes = sizeof(plan)};
    char reason[HENGE_REASON_BYTES];
    struct fleet *fleet = partitioned(4);
    pause_fetches(fleet, true);
    fleet_start(fleet, 4);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).change_epoch != 0);
    struct henge_topology *topology = fleet->members[0].topology;
    cr_expect(!fleet_roster(fleet, 0, 4).owns_keys && fleet_roster(fleet, 0, 1).owns_keys);
    cr_assert(henge_topology_plan(topology, &change, 1, &plan, reason, sizeof(reason)) == HENGE_OK);
    cr_expect(plan.ranges == 0 && reason[0] == '\0', "%s", reason);

    pause_fetches(fleet, false);
    FLEET_AWAIT(fleet, has_switched_a_step(fleet));
    pause_fetches(fleet, true);
    cr_expect(fleet_roster(fleet, 0, 4).owns_keys && fleet_roster(fleet, 0, 4).weight == 0);
    cr_assert(henge_topology_plan(topology, &change, 1, &plan, reason, sizeof(reason)) == HENGE_OK);
    cr_expect(plan.ranges > 0 && plan.copies > 0 && plan.copies < 0.6);
    cr_expect_not_null(strstr(reason, "m4 holds data"), "%s", reason);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_ABORT, NULL, NULL) == HENGE_OK);
    cr_expect_str_eq(fleet->members[0].change_ended.reason, reason);

    pause_fetches(fleet, false);
    fleet_settle(fleet, 4);
    cr_expect(!fleet_roster(fleet, 0, 4).owns_keys);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_HOLD, NULL, NULL) == HENGE_OK);
    cr_expect_str_empty(fleet->members[0].change_ended.reason);
    fleet_destroy(fleet);
}

Test(partitions, one_member_can_turn_steps_off) {
    struct fleet *fleet = partitioned(4);
    fleet->config.topology_steps = 0;
    fleet_start(fleet, 4);
    fleet_settle(fleet, 5);
    cr_expect(!has_switched_a_step(fleet));
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(partitions, a_joiner_is_not_drained_while_a_later_step_may_give_it_keys) {
    struct fleet *fleet = partitioned(4);
    fleet_start(fleet, 4);
    pause_fetches(fleet, true);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).change_epoch != 0);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_PAUSE, NULL, NULL) == HENGE_OK);
    cr_assert(henge_node_set_ring_state(fleet->members[4].node, HENGE_RING_DRAINING) == HENGE_OK);
    fleet_run(fleet, 5000);
    cr_assert(fleet_roster(fleet, 0, 4).weight == 0 && fleet->members[4].counts.drained == 0);
    pause_fetches(fleet, false);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_RELEASE, NULL, NULL) == HENGE_OK);
    FLEET_AWAIT(fleet, fleet->members[4].counts.drained > 0);
    fleet_settle(fleet, 4);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(partitions, a_replacement_moves_data_only_to_the_new_member) {
    struct fleet *fleet = partitioned(5);
    fleet_kill(fleet, 4);
    (void)fleet_take_counts(fleet);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_REPLACE, "m4", "m5") == HENGE_OK);
    fleet_start(fleet, 5);
    fleet_settle(fleet, 5);
    const uint32_t own = fleet->members[5].counts.full_fetches;
    cr_expect(own > 0 && fleet_take_counts(fleet).full_fetches == own);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(partitions, a_ring_is_converted_only_on_request) {
    struct fleet *fleet = fleet_settled(5);
    const struct henge_change change = {.size_bytes = sizeof(change),
                                        .kind = HENGE_CHANGE_PARTITION};
    struct henge_topology_plan plan = {.size_bytes = sizeof(plan)};
    fleet_kill(fleet, 0);
    fleet->options.placement = HENGE_PLACEMENT_PARTITIONS;
    fleet_start(fleet, 0);
    fleet_settle(fleet, 5);
    FLEET_AWAIT(fleet, has_condition(fleet, 0, "placement_ignored"));
    cr_assert(henge_topology_plan(fleet->members[0].topology, &change, 1, &plan, NULL, 0) ==
              HENGE_OK);
    cr_expect(plan.copies > 0.5 && plan.receivers == 5);
    cr_assert(format_of(fleet) == 1 && fleet_status(fleet, 0).next_partitions == 0);

    pause_fetches(fleet, true);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_PARTITION, NULL, NULL) == HENGE_OK);
    FLEET_AWAIT(fleet,
                fleet_status(fleet, 0).next_partitions != 0 && fleet_write(fleet, 1) == FLEET_KEYS);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_ABORT, NULL, NULL) == HENGE_OK);
    fleet_settle(fleet, 5);
    cr_assert(format_of(fleet) == 1);
    pause_fetches(fleet, false);
    fleet_expect_in_place(fleet);

    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_PARTITION, NULL, NULL) == HENGE_OK);
    fleet_settle(fleet, 5);
    cr_assert(fleet_status(fleet, 1).partitions != 0);
    fleet_expect_in_place(fleet);
    FLEET_AWAIT(fleet, !has_condition(fleet, 0, "placement_ignored"));
    FLEET_AWAIT(fleet, strstr(fleet->log, "m1: topology.placement = ring is ignored") != NULL);
    cr_expect(fleet_change(fleet, 0, HENGE_CHANGE_PARTITION, NULL, NULL) == HENGE_REFUSED);
    fleet_destroy(fleet);
}

Test(partitions, a_conversion_that_costs_a_quorum_is_suspended_and_resumed) {
    struct fleet *fleet = fleet_settled(6);
    pause_fetches(fleet, true);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_PARTITION, NULL, NULL) == HENGE_OK);
    fleet_kill(fleet, 4);
    fleet_kill(fleet, 5);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).queued == 1);
    cr_expect(fleet_status(fleet, 0).next_partitions == 0);
    pause_fetches(fleet, false);
    fleet_start(fleet, 4);
    fleet_start(fleet, 5);
    fleet_settle(fleet, 6);
    cr_expect(fleet_status(fleet, 0).partitions != 0);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(partitions, a_layout_that_cannot_be_balanced_is_reported) {
    struct fleet *fleet = partitioned(3);
    fleet->config.weight = 10;
    fleet_start(fleet, 3);
    fleet_settle(fleet, 4);
    FLEET_AWAIT(fleet, has_condition(fleet, 0, "ring_unbalanced"));
    cr_expect(strstr(fleet->log, "times their share of the replicas") != NULL);
    fleet_destroy(fleet);
}
