/* replication/tests/unit/managed/test_advice.c - the next step that the status and the conditions
 * give. replication/tests/integration/runbook carries the steps out on real processes. */
#include "replication/lib/topology/advice/advice.h"
#include "tests/unit/condition_lookup.h"
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

TestSuite(managed_advice, .timeout = 240);

static bool advises(struct fleet *fleet, const char *text) {
    return strstr(fleet_status(fleet, 0).advice, text) != NULL;
}

/* Returns the remedy of a condition of member 0, or "" if it is not active. */
static const char *remedy_of(struct fleet *fleet, const char *name) {
    const struct henge_condition_state *condition = condition_of(fleet->members[0].node, name);
    return condition != NULL ? condition->remedy : "";
}

static struct henge_topology_plan plan_lost(struct fleet *fleet, size_t count) {
    static const char *const names[] = {"m4", "m3", "m2"};
    struct henge_change changes[4] = {
        {.size_bytes = sizeof(changes[0]), .kind = HENGE_CHANGE_RECOVER}};
    struct henge_topology_plan plan = {.size_bytes = sizeof(plan)};
    for (size_t i = 0; i < count; i++) {
        changes[i + 1] = (struct henge_change){
            .size_bytes = sizeof(changes[0]), .kind = HENGE_CHANGE_LOST, .name = names[i]};
    }
    cr_assert_eq(
        henge_topology_plan(fleet->members[0].topology, changes, count + 1, &plan, NULL, 0),
        HENGE_OK);
    return plan;
}

Test(managed_advice, a_store_outage_is_not_settled) {
    struct fleet *fleet = fleet_settled(3);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).advice[0] == '\0');
    fleet->is_store_down = true;
    FLEET_AWAIT(fleet, advises(fleet, "repair the topology store"));
    for (uint32_t i = 0; i < 3; i++) {
        cr_expect(!fleet_status(fleet, i).is_settled);
    }
    fleet_kill(fleet, 2);
    FLEET_AWAIT(fleet, strstr(remedy_of(fleet, "keys_unavailable"), "store and restart m2"));
    cr_expect_null(strstr(remedy_of(fleet, "members_down"), "henge"), "no command works now");
    fleet_destroy(fleet);
}

Test(managed_advice, data_is_given_up_only_when_nothing_else_works) {
    struct fleet *fleet = fleet_settled(5);
    fleet_kill(fleet, 4);
    FLEET_AWAIT(fleet, strstr(remedy_of(fleet, "members_down"), "'henge topology out m4'"));
    cr_expect(!advises(fleet, "topology lost") && plan_lost(fleet, 1).may_lose_writes == 0);

    fleet_kill(fleet, 3);
    FLEET_AWAIT(fleet, strstr(remedy_of(fleet, "keys_unavailable"), "'henge topology lost m3 m4'"));
    cr_expect_null(strstr(remedy_of(fleet, "members_down"), "topology out"), "it would stall");
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    cr_assert_eq(henge_stats_get(fleet->members[0].node, &stats), HENGE_OK);
    struct henge_topology_plan plan = plan_lost(fleet, 2);
    cr_expect_float_eq(plan.may_lose_writes, (double)stats.topology_unavailable_ppm / 1e6, 1e-5);
    cr_expect(plan.may_lose_writes > 0 && plan.loses_all_data == 0);

    fleet_kill(fleet, 2);
    FLEET_AWAIT(fleet, strstr(remedy_of(fleet, "no_majority"),
                              "'henge topology recover --lost m2 --lost m3 --lost m4'"));
    cr_expect(advises(fleet, "restart m2, m3, m4 with their original data_dir"));
    plan = plan_lost(fleet, 3);
    char loss[128];
    snprintf(loss, sizeof(loss), "latest writes to %.3g%% of the keys and all data of %.3g%%",
             100 * plan.may_lose_writes, 100 * plan.loses_all_data);
    cr_expect(advises(fleet, loss), "%s", fleet_status(fleet, 0).advice);
    fleet_destroy(fleet);
}

Test(managed_advice, one_intact_member_is_enough_although_another_has_lost_its_disk) {
    struct fleet *fleet = fleet_settled(3);
    fleet_kill(fleet, 1);
    fleet_wipe(fleet, 1);
    fleet->members[1].fetches_left = 0;
    fleet_start(fleet, 1);
    FLEET_AWAIT(fleet, fleet_roster(fleet, 0, 1).is_empty);
    fleet_kill(fleet, 2);
    fleet->members[1].fetches_left = UINT32_MAX;
    FLEET_AWAIT(fleet, strstr(remedy_of(fleet, "keys_unavailable"), "'henge topology lost m1 m2'"));
    cr_expect(advises(fleet, "restart m2 with its data or repair the network, or restart m1 with "
                             "its original data_dir (any one may be enough); only if the data of "
                             "all of them is gone for good"),
              "%s", fleet_status(fleet, 0).advice);
    fleet_start(fleet, 2);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_advice, a_recovery_counts_an_empty_disk_that_could_not_be_recorded) {
    struct fleet *fleet = fleet_settled(5);
    simstore_roll_back(&fleet->store, 0);
    FLEET_AWAIT(fleet, advises(fleet, "'henge topology recover'"));
    fleet_kill(fleet, 4);
    fleet_kill(fleet, 3);
    fleet_wipe(fleet, 3);
    fleet_start(fleet, 3);
    FLEET_AWAIT(fleet, advises(fleet, "recover --lost m4', which may discard"));
    cr_expect(advises(fleet, "first restart m3 with its original data_dir"));
    cr_expect(plan_lost(fleet, 1).may_lose_writes > 0);
    fleet_destroy(fleet);
}

Test(managed_advice, a_recovery_without_a_member_warns_of_backups_too) {
    struct fleet *fleet = fleet_settled(3);
    simstore_roll_back(&fleet->store, 0);
    for (uint32_t i = 0; i < 3; i++) {
        fleet_kill(fleet, i);
    }
    fleet_start(fleet, 0);
    fleet_start(fleet, 1);
    FLEET_AWAIT(fleet,
                advises(fleet, "recover --lost m2'. If the others were started from backups"));
    fleet_destroy(fleet);
}

Test(managed_advice, one_backup_among_current_disks_needs_no_restore) {
    struct fleet *fleet = fleet_settled(3);
    char backup[2 * FLEET_PATH_BYTES];
    snprintf(backup, sizeof(backup), "%s/backup", fleet->directory);
    cr_assert_eq(link(fleet_file(fleet, 2), backup), 0); /* saving replaces the file */
    fleet_kill(fleet, 2);
    fleet_start(fleet, 2);
    fleet_settle(fleet, 3);
    simstore_roll_back(&fleet->store, 0);
    fleet_kill(fleet, 2);
    cr_assert_eq(rename(backup, fleet_file(fleet, 2)), 0);
    fleet_start(fleet, 2);
    FLEET_AWAIT(fleet, fleet_roster(fleet, 0, 2).presence == HENGE_PRESENCE_OTHER_DISK);
    fleet_run(fleet, 5000);
    cr_expect(advises(fleet, "'henge topology recover'") && !advises(fleet, "import"));
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_RECOVER, NULL, NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_advice, a_dead_member_does_not_hide_a_failing_one) {
    struct fleet *fleet = fleet_settled(3);
    fleet_kill(fleet, 2);
    cr_assert_eq(henge_node_set_health(fleet->members[1].node, HENGE_FAILING), HENGE_OK);
    FLEET_AWAIT(fleet, advises(fleet, "repair m1") && advises(fleet, "Also restart m2"));
    fleet_destroy(fleet);
}

Test(managed_advice, a_member_that_has_recovered_needs_no_repair) {
    struct fleet *fleet = fleet_settled(4);
    struct henge_watchdog *watchdog;
    cr_assert_eq(henge_watchdog_create(fleet->members[2].node, &watchdog), HENGE_OK);
    for (int relapse = 0; relapse < 3; relapse++) {
        henge_watchdog_progress(watchdog);
        FLEET_AWAIT(fleet, fleet_roster(fleet, 0, 2).status == HENGE_ROSTER_DOWN);
        cr_expect(advises(fleet, "repair m2"));
        henge_watchdog_idle(watchdog);
        FLEET_AWAIT(fleet, !advises(fleet, "repair m2"));
        cr_expect(relapse == 0 || advises(fleet, "wait for the return of m2"));
        fleet_settle(fleet, 4);
    }
    fleet_destroy(fleet);
}

Test(managed_advice, a_step_that_is_done_is_not_repeated) {
    struct fleet *fleet = fleet_settled(4);
    fleet_kill(fleet, 3);
    FLEET_AWAIT(fleet, advises(fleet, "'henge topology out m3'"));
    fleet->members[1].fetches_left = 0;
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_OUT, "m3", NULL), HENGE_OK);
    FLEET_AWAIT(fleet, strstr(remedy_of(fleet, "members_down"), "wait for m1 to fetch"));
    fleet->members[1].fetches_left = UINT32_MAX;
    FLEET_AWAIT(fleet, strstr(remedy_of(fleet, "members_down"), "run 'henge evict m3'"));
    fleet_kill(fleet, 2);
    FLEET_AWAIT(fleet, advises(fleet, "'henge topology replace m2 NEW'"));
    cr_expect(!advises(fleet, "topology out"), "too few members would remain");
    fleet_destroy(fleet);
}

Test(managed_advice, a_queued_drain_does_not_remove_a_member_that_blocks_the_queue) {
    struct fleet *fleet = fleet_settled(5);
    fleet->members[3].fetches_left = 0;
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_DRAIN, "m1", NULL), HENGE_OK);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_DRAIN, "m3", NULL), HENGE_OK);
    fleet_kill(fleet, 3);
    FLEET_AWAIT(fleet, strstr(remedy_of(fleet, "change_stalled"), "'henge topology out m3'"));
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_OUT, "m3", NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    fleet_destroy(fleet);
}

Test(managed_advice, a_queued_replacement_asks_for_its_new_member) {
    struct fleet *fleet = fleet_settled(3);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_REPLACE, "m1", "m3"), HENGE_OK);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_REPLACE, "m2", "m4"), HENGE_OK);
    FLEET_AWAIT(fleet, advises(fleet, "start m3"));
    fleet_start(fleet, 3);
    FLEET_AWAIT(fleet, advises(fleet, "start m4"));
    fleet_start(fleet, 4);
    fleet_settle(fleet, 3);
    fleet_destroy(fleet);
}

Test(managed_advice, a_queued_replacement_in_the_wrong_zone_is_not_waited_for) {
    struct fleet *fleet = fleet_settled(3);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_REPLACE, "m1", "m3"), HENGE_OK);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_REPLACE, "m2", "m4"), HENGE_OK);
    fleet->members[3].fetches_left = 0;
    fleet_start(fleet, 3);
    snprintf(fleet->config.zone, sizeof(fleet->config.zone), "elsewhere");
    fleet_start(fleet, 4);
    FLEET_AWAIT(fleet, advises(fleet, "restart m4 in zone \"\", for which a queued change"));
    fleet_destroy(fleet);
}

Test(managed_advice, the_advice_explains_why_a_failing_member_cannot_join) {
    struct fleet *fleet = fleet_settled(4);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_DRAIN, "m3", NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    cr_assert_eq(henge_node_set_health(fleet->members[3].node, HENGE_FAILING), HENGE_OK);
    fleet_run(fleet, 3000);
    const struct henge_change join = {
        .size_bytes = sizeof(join), .kind = HENGE_CHANGE_JOIN, .name = "m3"};
    struct henge_topology_plan plan = {.size_bytes = sizeof(plan)};
    char reason[HENGE_REASON_BYTES];
    cr_expect_eq(
        henge_topology_plan(fleet->members[0].topology, &join, 1, &plan, reason, sizeof(reason)),
        HENGE_REFUSED);
    cr_expect(strstr(reason, "it is failing") != NULL, "%s", reason);
    fleet_destroy(fleet);
}

Test(managed_advice, the_last_holder_of_the_topology_needs_the_store) {
    struct fleet *fleet = fleet_settled(3);
    for (uint32_t i = 0; i < 3; i++) {
        fleet_kill(fleet, i);
    }
    simstore_roll_back(&fleet->store, 0);
    fleet->members[0].has_no_store = true;
    fleet_start(fleet, 0);
    fleet_start(fleet, 3);
    FLEET_AWAIT(fleet, advises(fleet, "restart m0 with topology.store set"));
    fleet_kill(fleet, 0);
    fleet->members[0].has_no_store = false;
    fleet_start(fleet, 0);
    FLEET_AWAIT(fleet, advises(fleet, "'henge topology recover --lost m1 --lost m2'"));
    fleet_destroy(fleet);
}

/* --- States that the coordinator leaves by itself, or that need a large roster --- */

enum { ROSTER = 40 };
static struct topology_member members[ROSTER];
static uint32_t marks[ROSTER];
static struct topology_record record;
static char text[ADVICE_BYTES];

static const char *rendered(const struct advice_facts *facts, size_t bytes) {
    const struct advice advice = advice_choose(facts);
    advice_render(facts, &advice, text, bytes);
    return text;
}

static struct advice_facts facts_of(uint32_t count, const char *prefix) {
    static char names[ROSTER][HENGE_NAME_BYTES];
    for (uint32_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof(names[i]), "%s%u", prefix, i);
        members[i] =
            (struct topology_member){.name = names[i], .zone = "", .weight = 1, .next_weight = 1};
    }
    record = (struct topology_record){.replicas = 3, .members = members, .members_count = count};
    return (struct advice_facts){.record = &record, .marks = marks, .store = HENGE_STORE_OK};
}

Test(managed_advice, a_change_that_costs_keys_their_quorum_is_aborted) {
    struct advice_facts facts = facts_of(5, "n");
    members[4].weight = 0;
    marks[3] = MEMBER_GONE;
    marks[4] = MEMBER_GONE | MEMBER_JOINING;
    facts.next_lacks_quorum = true;
    const struct advice advice = advice_choose(&facts);
    cr_expect(advice.is_needed && advice.steps[0].action == ADVICE_ABORT_FOR_QUORUM);
    cr_expect_null(advice_find(&advice, ADVICE_DECLARE_LOST));
    cr_expect(strstr(rendered(&facts, ADVICE_BYTES), "run 'henge topology abort'") == text);
}

Test(managed_advice, members_that_have_stopped_coordinating_are_repaired_first) {
    struct advice_facts facts = facts_of(3, "n");
    marks[0] = marks[1] = marks[2] = MEMBER_IMPAIRED;
    facts.store = HENGE_STORE_UNKNOWN;
    const struct advice advice = advice_choose(&facts);
    cr_expect(advice.is_needed && advice.steps[0].action == ADVICE_REPAIR_MEMBERS);
    cr_expect(strstr(rendered(&facts, ADVICE_BYTES), "repair n0, n1, n2") == text, "%s", text);
}

Test(managed_advice, members_that_may_be_behind_a_firewall_are_not_restarted_blindly) {
    struct advice_facts facts = facts_of(3, "n");
    marks[1] = marks[2] = MEMBER_GONE;
    cr_expect(advice_choose(&facts).is_needed);
    cr_expect(strstr(rendered(&facts, ADVICE_BYTES), "repair the network first"), "%s", text);
    facts.is_udp_blocked = true;
    const struct advice advice = advice_choose(&facts);
    cr_expect(advice.is_needed && advice.steps_count == 1);
    cr_expect(advice.steps[0].action == ADVICE_ALLOW_UDP);
}

Test(managed_advice, neither_of_two_clusters_is_assumed_to_be_the_right_one) {
    struct advice_facts facts = facts_of(3, "n");
    facts.access =
        (struct store_access){.usable_count = 1, .first_usable = "n0", .failing_count = 1};
    facts.access.failing[0].name = "n1";
    facts.access.failing[0].store = HENGE_STORE_FOREIGN;
    cr_expect(strstr(rendered(&facts, ADVICE_BYTES), "n1 may have the right one"), "%s", text);
}

Test(managed_advice, a_command_is_never_cut_short) {
    const struct advice_facts facts = facts_of(ROSTER, "storage-eu-west-1a-");
    for (uint32_t i = ROSTER / 2; i < ROSTER; i++) {
        marks[i] = MEMBER_GONE;
    }
    cr_expect(advice_choose(&facts).is_needed);
    cr_expect(strstr(rendered(&facts, ADVICE_BYTES), "--lost storage-eu-west-1a-39'"), "%s", text);
    cr_expect(strstr(rendered(&facts, HENGE_CONDITION_TEXT_BYTES), "restart 20 members") &&
                  strstr(text, "--lost NAME...'") && strstr(text, "lists the members)"),
              "%s", text);
}

Test(managed_advice, every_action_has_a_wording) {
    struct advice_facts facts = facts_of(2, "n");
    facts.access.first_usable = "n1";
    marks[0] = MEMBER_GONE;
    for (enum advice_action action = 0; action < ADVICE_ACTION_COUNT; action++) {
        const struct advice advice = {
            .steps = {{.action = action, .members = {.all = MEMBER_GONE}, .zone = "a"}},
            .steps_count = 1};
        advice_render(&facts, &advice, text, sizeof(text));
        cr_expect(text[0] != '\0' && strpbrk(text, "{|}[]") == NULL, "%d: %s", action, text);
    }
}
