/* replication/tests/unit/managed/test_conditions.c - the conditions' rules, and how they reach the
 * node. */
#include "core/health/condition_rules.h"
#include "replication/lib/topology/member/topology_internal.h"
#include "tests/unit/condition_lookup.h"
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

TestSuite(managed_conditions, .timeout = 240);

static bool is_raised(struct fleet *fleet, const char *name) {
    return henge_condition_is_active(fleet->members[0].node, name);
}

static void expect_texts(const char *name, struct henge_condition_state *state) {
    cr_expect(state->cause[0] != '\0', "%s has no cause", name);
    cr_expect(state->remedy[0] != '\0', "%s has no remedy", name);
    *state = (struct henge_condition_state){0};
}

/* unit/replica/test_conditions.c covers the replica's rules. The tests in unit/transfers
 * raise those of the transfers. */
Test(managed_conditions, every_condition_has_a_rule_a_cause_and_a_remedy) {
    struct fleet *fleet = fleet_settled(3);
    struct henge_topology *topology = fleet->members[0].topology;
    struct henge_condition_state state = {0};
    view_enter(topology);
    for (enum condition_id id = 0; id < CONDITION_COUNT; id++) {
        const struct condition_rule *rule = &condition_rules[id];
        cr_expect(rule->holds != NULL || rule->service != CONDITION_BY_NODE_ALONE,
                  "%s names no service", rule->name);
        cr_expect((rule->service == CONDITION_BY_TOPOLOGY) == (topology_rules[id].holds != NULL),
                  "%s: its row and topology_rules disagree", rule->name);
        cr_expect((rule->service == CONDITION_BY_TRANSFERS) ==
                      (id == CONDITION_COPYING_PAUSED || id == CONDITION_REPLICAS_DIFFER ||
                       id == CONDITION_HANDOFF_STALLED || id == CONDITION_HOLDERS_MISSING ||
                       id == CONDITION_TRANSFERS_REFUSED || id == CONDITION_DISK_REFUSED ||
                       id == CONDITION_DATA_NOT_INITIALIZED || id == CONDITION_STORES_DIFFER ||
                       id == CONDITION_DISKS_MISSING),
                  "%s: the transfers have no such rule", rule->name);
        /* That text names the member that caused it, so test_releases.c raises it. */
        if (rule->holds != NULL && id != CONDITION_UPGRADE_REFUSED) {
            rule->describe(topology->node, &state);
            expect_texts(rule->name, &state);
        }
        if (topology_rules[id].holds != NULL) {
            topology_rules[id].describe(topology, &state);
            expect_texts(rule->name, &state);
        }
    }
    view_leave(topology);
    fleet_destroy(fleet);
}

Test(managed_conditions, those_of_a_member_that_stops_polling_follow_the_epochs) {
    struct fleet *fleet = fleet_settled(4);
    cr_assert_eq(fleet_change(fleet, 1, HENGE_CHANGE_REPLACE, "m3", "m4"), HENGE_OK);
    FLEET_AWAIT(fleet, is_raised(fleet, "change_stalled"));
    struct henge_topology *stalled = fleet->members[0].topology;
    fleet->members[0].topology = NULL;
    FLEET_AWAIT(fleet, is_raised(fleet, "members_stalled"));
    cr_expect(is_raised(fleet, "change_stalled"), "%s", fleet_log_tail(fleet));
    cr_assert_eq(fleet_change(fleet, 1, HENGE_CHANGE_ABORT, NULL, NULL), HENGE_OK);
    FLEET_AWAIT(fleet, !is_raised(fleet, "change_stalled"));
    FLEET_AWAIT(fleet, is_raised(fleet, "epoch_not_synced"));
    /* What it has posted does not describe the next change. */
    cr_assert_eq(fleet_change(fleet, 1, HENGE_CHANGE_DRAIN, "m2", NULL), HENGE_OK);
    for (int i = 0; i < 200; i++) {
        fleet_run(fleet, 500);
        cr_assert_not(is_raised(fleet, "change_stalled"));
    }
    fleet->members[0].topology = stalled;
    FLEET_AWAIT(fleet, !is_raised(fleet, "epoch_not_synced"));
    fleet_destroy(fleet);
}

Test(managed_conditions, views_differ_while_a_member_table_is_too_small) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet_start_node(fleet, 0, false);
    fleet->config.members_max = 2;
    for (uint32_t i = 1; i < 4; i++) {
        fleet_start_node(fleet, i, true);
    }
    FLEET_AWAIT(fleet, is_raised(fleet, "views_differ"));
    fleet_destroy(fleet);
}

Test(managed_conditions, a_topology_that_is_destroyed_withdraws_them) {
    struct fleet *fleet = fleet_settled(3);
    fleet->is_store_down = true;
    FLEET_AWAIT(fleet, is_raised(fleet, "store_unreachable"));
    henge_topology_destroy(fleet->members[0].topology);
    fleet->members[0].topology = NULL;
    FLEET_AWAIT(fleet, !is_raised(fleet, "store_unreachable"));
    fleet_destroy(fleet);
}

static void replace_machine(struct fleet *fleet, uint32_t failed, uint32_t fresh) {
    fleet_kill(fleet, failed);
    fleet_start(fleet, fresh);
    FLEET_AWAIT(fleet, fleet_roster(fleet, 0, failed).name == NULL);
    fleet_settle(fleet, 3);
}

Test(managed_conditions, machines_that_were_taken_out_count_neither_for_the_majority_nor_a_zone) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->options.out_after_ms = 2000;
    fleet->options.init_members = 3;
    for (uint32_t i = 0; i < 3; i++) {
        snprintf(fleet->config.zone, sizeof(fleet->config.zone), "%s", i == 2 ? "old" : "new");
        fleet_start(fleet, i);
    }
    fleet_settle(fleet, 3);
    replace_machine(fleet, 2, 3);
    snprintf(fleet->config.zone, sizeof(fleet->config.zone), "new");
    fleet_start(fleet, 4);
    fleet_settle(fleet, 4);
    fleet_kill(fleet, 3); /* the last member of a zone is taken out only on request */
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_OUT, "m3", NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    replace_machine(fleet, 4, 5);
    fleet_run(fleet, 30000);
    cr_expect(is_raised(fleet, "members_down"), "they have not been evicted");
    cr_expect_not(is_raised(fleet, "no_majority"));
    cr_expect_not(is_raised(fleet, "zone_down"));

    fleet_kill(fleet, 5);
    fleet_run(fleet, 30000);
    cr_expect_not(is_raised(fleet, "no_majority"));
    fleet_kill(fleet, 1);
    FLEET_AWAIT(fleet, is_raised(fleet, "no_majority"));
    const struct henge_condition_state *state = condition_of(fleet->members[0].node, "no_majority");
    cr_expect(state != NULL && strstr(state->cause, "2 of 3 owners are unreachable") != NULL);
    fleet_destroy(fleet);
}

Test(managed_conditions, observers_do_not_make_up_a_majority) {
    struct fleet *fleet = fleet_settled(3);
    fleet->options.is_observer = true;
    fleet->options.init_members = 0;
    for (uint32_t i = 3; i < 6; i++) {
        fleet_start(fleet, i);
    }
    fleet_run(fleet, 5000);
    fleet_kill(fleet, 1);
    fleet_kill(fleet, 2);
    FLEET_AWAIT(fleet, is_raised(fleet, "no_majority"));
    fleet_destroy(fleet);
}
