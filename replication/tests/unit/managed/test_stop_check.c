/* replication/tests/unit/managed/test_stop_check.c - henge/maintenance.h. */
#include "henge/maintenance.h"
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

TestSuite(stop_check, .timeout = 240);

enum { SAMPLES = 1 << 12 };

/* Sets of members are bit masks: bit i is member i. */
struct outcome {
    enum henge_status status;
    struct henge_stop_report report;
    char reason[HENGE_REASON_BYTES];
    uint32_t stopping;
    const char *problems[FLEET_MEMBERS];
    double listed_share;
    uint32_t next_ring_ranges;
};

static void on_member(void *context, const struct henge_stop_member *member) {
    struct outcome *outcome = context;
    const int index = member->name[1] - '0';
    outcome->stopping |= (uint32_t)member->is_stopping << index;
    outcome->problems[index] = member->problem; /* the library's are constants */
}

static void on_range(void *context, const struct henge_stop_range *range) {
    struct outcome *outcome = context;
    outcome->listed_share += ((double)(range->until - range->after - 1) + 1) / 0x1p64;
    outcome->next_ring_ranges += range->ring == HENGE_RING_NEXT;
}

static struct outcome ask(struct fleet *fleet, uint32_t asker, struct henge_stop_query query) {
    struct outcome outcome = {.report = {.size_bytes = sizeof(outcome.report)}};
    uint64_t ticket = 0;
    query.size_bytes = sizeof(query);
    query.on_member = on_member;
    query.on_range = on_range;
    query.context = &outcome;
    FLEET_AWAIT(fleet, (outcome.status = henge_topology_check_stop(
                            fleet->members[asker].topology, &query, &ticket, &outcome.report,
                            outcome.reason, sizeof(outcome.reason))) != HENGE_BUSY);
    return outcome;
}

static struct outcome check_on(struct fleet *fleet, uint32_t asker, uint32_t set) {
    const char *names[FLEET_MEMBERS];
    size_t count = 0;
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        if ((set >> i & 1) != 0) {
            names[count++] = fleet->members[i].name;
        }
    }
    const struct outcome outcome =
        ask(fleet, asker, (struct henge_stop_query){.members = names, .members_count = count});
    cr_assert(outcome.status == HENGE_OK && outcome.stopping == set, "%s", outcome.reason);
    return outcome;
}

static enum henge_stop_result result_of(struct fleet *fleet, uint32_t set) {
    return check_on(fleet, 0, set).report.result;
}

/* Samples the keys that have two of their three owners in the set, in either ring. */
static double share_without_quorum(struct fleet *fleet, uint32_t set) {
    const struct henge_view *view;
    uint32_t affected = 0;
    henge_reader_begin(fleet->members[0].reader, &view);
    for (uint64_t i = 0; i < SAMPLES; i++) {
        bool is_affected = false;
        for (enum henge_ring_which which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
            const struct henge_ring *ring = henge_view_ring(view, which);
            uint16_t owners[3];
            uint32_t absent = 0;
            for (size_t j = henge_ring_walk(ring, i << 52 | 1 << 30, 3, owners); j-- > 0;) {
                absent += set >> (henge_ring_name(ring, owners[j])[1] - '0') & 1;
            }
            is_affected |= absent >= 2;
        }
        affected += is_affected;
    }
    henge_reader_end(fleet->members[0].reader);
    return (double)affected / SAMPLES;
}

/* Returns how many ranges lacked a quorum only in the next ring. */
static uint32_t expect_exact_shares(struct fleet *fleet, uint32_t members) {
    uint32_t next_ring_ranges = 0;
    for (uint32_t set = 1; set < 1u << members; set++) {
        const struct outcome outcome = check_on(fleet, 0, set);
        const double expected = share_without_quorum(fleet, set);
        cr_expect_float_eq(outcome.report.without_quorum, expected, 0.01, "set %x", set);
        cr_expect_float_eq(outcome.listed_share, outcome.report.without_quorum, 1e-9);
        cr_expect(expected == 0 || outcome.report.result == HENGE_STOP_NO_QUORUM);
        next_ring_ranges += outcome.next_ring_ranges;
    }
    return next_ring_ranges;
}

/* One letter for each member. */
static struct fleet *fleet_in_zones(const char *zones) {
    struct fleet *fleet = fleet_create(1, NULL);
    const uint32_t count = (uint32_t)strlen(zones);
    fleet->options.init_members = count;
    for (uint32_t i = 0; i < count; i++) {
        snprintf(fleet->config.zone, sizeof(fleet->config.zone), "%c", zones[i]);
        fleet_start(fleet, i);
    }
    fleet_settle(fleet, count);
    fleet_run(fleet, 3000); /* until all coordinators have reported */
    return fleet;
}

static struct outcome check_zone(struct fleet *fleet, const char *zone, uint32_t batch_max) {
    return ask(fleet, 0,
               (struct henge_stop_query){.zones = &zone, .zones_count = 1, .batch_max = batch_max});
}

Test(stop_check, shares_are_exact_and_quorums_are_joint_during_a_change) {
    struct fleet *fleet = fleet_settled(4);
    cr_expect_eq(expect_exact_shares(fleet, 4), 0);
    fleet->members[4].fetches_left = 0;
    fleet_start(fleet, 4);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).change_epoch != 0);
    fleet_run(fleet, 3000);
    cr_expect_gt(expect_exact_shares(fleet, 5), 0);
    cr_expect_eq(result_of(fleet, 1 << 4), HENGE_STOP_SAFE);
    fleet_destroy(fleet);
}

Test(stop_check, shares_are_exact_with_partitions) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->options.placement = HENGE_PLACEMENT_PARTITIONS;
    fleet_form(fleet, 4);
    cr_assert_gt(fleet_status(fleet, 0).partitions, 0);
    cr_expect_eq(expect_exact_shares(fleet, 4), 0);
    fleet->members[4].fetches_left = 0;
    fleet_start(fleet, 4);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).change_epoch != 0);
    fleet_run(fleet, 3000);
    cr_expect_gt(expect_exact_shares(fleet, 5), 0);
    fleet_destroy(fleet);
}

Test(stop_check, a_zone_that_may_stop_does_fail_over) {
    struct fleet *fleet = fleet_in_zones("abcabc");
    const struct outcome outcome = check_zone(fleet, "b", 0);
    cr_assert(outcome.report.result == HENGE_STOP_SAFE && outcome.stopping == (1 << 1 | 1 << 4));
    cr_expect(outcome.report.failing_over > 0.1 && outcome.report.failing_over < 0.6);
    cr_expect_str_empty(outcome.reason);
    fleet_kill(fleet, 1);
    fleet_kill(fleet, 4);
    FLEET_AWAIT(fleet, fleet_write(fleet, 1) == FLEET_KEYS);
    cr_expect_float_eq(check_zone(fleet, "c", 0).report.without_quorum, 1, 1e-9);
    fleet_destroy(fleet);
}

Test(stop_check, a_crash_counts_from_the_first_moment_until_the_member_has_caught_up) {
    struct fleet *fleet = fleet_settled(3);
    cr_assert_eq(result_of(fleet, 1 << 1), HENGE_STOP_SAFE);
    fleet_kill(fleet, 2);
    cr_assert(fleet_status(fleet, 0).is_settled, "gossip has not noticed yet");
    do {
        cr_assert_eq(result_of(fleet, 1 << 1), HENGE_STOP_NO_QUORUM);
    } while (fleet_status(fleet, 0).down == 0);
    cr_expect_str_eq(check_on(fleet, 0, 1 << 1).problems[2], "down");
    cr_expect_eq(result_of(fleet, 1 << 2), HENGE_STOP_SAFE);

    fleet_wipe(fleet, 2);
    fleet->members[2].fetches_left = 0;
    fleet_start(fleet, 2);
    for (int i = 0; i < 50; i++) {
        cr_assert_neq(result_of(fleet, 1 << 1), HENGE_STOP_SAFE);
    }
    FLEET_AWAIT(fleet, fleet_roster(fleet, 0, 2).is_empty);
    cr_expect_str_eq(check_on(fleet, 0, 1 << 1).problems[2], "refilling");

    fleet->members[2].fetches_left = UINT32_MAX;
    fleet_settle(fleet, 3);
    cr_expect_eq(result_of(fleet, 1 << 1), HENGE_STOP_SAFE);
    fleet_kill(fleet, 2);
    fleet->members[2].fetches_left = 0;
    fleet_start(fleet, 2);
    cr_expect_neq(result_of(fleet, 1 << 1), HENGE_STOP_SAFE);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).catching_up == 1);
    cr_expect_str_eq(check_on(fleet, 0, 1 << 1).problems[2], "catching up");
    fleet_destroy(fleet);
}

Test(stop_check, a_node_that_has_lost_contact_does_not_trust_its_view) {
    struct fleet *fleet = fleet_settled(3);
    fleet_kill(fleet, 1);
    fleet_kill(fleet, 2);
    cr_assert(fleet_status(fleet, 0).is_settled);
    const struct outcome outcome = check_on(fleet, 0, 1 << 1);
    cr_expect_eq(outcome.report.result, HENGE_STOP_NO_QUORUM);
    cr_expect_float_eq(outcome.report.already_without_quorum, 1, 1e-9);
    fleet_destroy(fleet);
}

Test(stop_check, an_observer_can_check_until_it_falls_behind) {
    struct fleet *fleet = fleet_settled(3);
    fleet->options =
        (struct henge_topology_options){.size_bytes = sizeof(fleet->options), .is_observer = true};
    /* It accepts the current record, but not one with a much longer history. */
    fleet->config.ring_installed_bytes_max = 1024;
    fleet->config.weight = 0;
    fleet_start(fleet, 3);
    FLEET_AWAIT(fleet, fleet_status(fleet, 3).is_settled);
    cr_expect_eq(check_on(fleet, 3, 1 << 1 | 1 << 3).report.result, HENGE_STOP_SAFE);
    for (int i = 0; i < 32; i++) {
        cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_OK);
        cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_RELEASE, NULL, NULL), HENGE_OK);
    }
    cr_expect_eq(check_on(fleet, 3, 1 << 1).report.result, HENGE_STOP_STALE_VIEW);
    fleet_destroy(fleet);
}

Test(stop_check, failover_needs_the_store) {
    struct fleet *fleet = fleet_settled(3);
    fleet->is_store_down = true;
    fleet_run(fleet, 10000);
    const struct outcome outcome = check_on(fleet, 0, 1 << 1);
    cr_expect_eq(outcome.report.result, HENGE_STOP_STORE_UNUSABLE);
    cr_expect_not_null(strstr(outcome.reason, "unreachable"), "%s", outcome.reason);
    fleet->is_store_down = false;
    fleet->members[1].has_other_store = fleet->members[2].has_other_store = true;
    fleet_run(fleet, 30000);
    cr_expect_eq(result_of(fleet, 1 << 0), HENGE_STOP_NO_COORDINATOR);
    cr_expect_eq(result_of(fleet, 1 << 1), HENGE_STOP_SAFE);
    fleet_destroy(fleet);
}

Test(stop_check, failover_needs_a_coordinator_and_a_majority) {
    struct fleet *fleet = fleet_in_zones("aaabbc");
    cr_expect_eq(check_zone(fleet, "a", 0).report.result, HENGE_STOP_NO_COORDINATOR);
    cr_expect_eq(check_zone(fleet, "a", 6).stopping, 1 << 0 | 1 << 1);
    fleet_destroy(fleet);

    fleet = fleet_in_zones("abcaab");
    cr_expect_eq(check_zone(fleet, "a", 0).report.result, HENGE_STOP_NO_MAJORITY);
    const struct outcome batch = check_zone(fleet, "a", 6);
    cr_expect(batch.report.result == HENGE_STOP_SAFE && batch.report.stopping == 2);
    fleet_destroy(fleet);
}

Test(stop_check, a_member_that_is_set_aside_must_stop_first) {
    struct fleet *fleet = fleet_in_zones("abcabc");
    cr_assert_eq(henge_node_set_health(fleet->members[4].node, HENGE_FAILING), HENGE_OK);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    fleet_run(fleet, 3000);
    cr_expect_eq(check_zone(fleet, "a", 0).report.result, HENGE_STOP_NO_QUORUM);
    const struct outcome outcome = check_on(fleet, 0, 1 << 1);
    cr_expect_eq(outcome.report.result, HENGE_STOP_GRAY_FAILURE);
    cr_expect_str_eq(outcome.problems[4], "set aside");
    const struct outcome batch = ask(fleet, 0, (struct henge_stop_query){.batch_max = 6});
    cr_expect(batch.report.result == HENGE_STOP_SAFE && batch.stopping == (1 << 1 | 1 << 4));
    fleet_destroy(fleet);
}

Test(stop_check, a_local_check_ignores_members_that_share_no_range) {
    struct fleet *fleet = fleet_in_zones("abcabc");
    const char *name = "m1";
    struct henge_stop_query query = {.members = &name, .members_count = 1, .is_local = true};
    cr_assert_eq(henge_node_set_health(fleet->members[4].node, HENGE_FAILING), HENGE_OK);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    fleet_run(fleet, 3000);
    cr_expect_eq(ask(fleet, 0, query).report.result, HENGE_STOP_SAFE);
    name = "m2";
    cr_expect_eq(ask(fleet, 0, query).report.result, HENGE_STOP_NO_QUORUM);
    fleet_destroy(fleet);
}

Test(stop_check, a_batch_respects_its_size_and_the_members_that_are_down) {
    struct fleet *fleet = fleet_in_zones("abcabc");
    cr_expect_eq(ask(fleet, 0, (struct henge_stop_query){.batch_max = 6}).stopping, 1 | 1 << 3);
    cr_expect_eq(ask(fleet, 0, (struct henge_stop_query){.batch_max = 1}).stopping, 1);
    fleet_kill(fleet, 5);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    fleet_run(fleet, 3000);
    const struct outcome batch = ask(fleet, 0, (struct henge_stop_query){.batch_max = 6});
    cr_expect(batch.report.result == HENGE_STOP_SAFE && batch.report.stopping == 2);
    cr_expect(share_without_quorum(fleet, batch.stopping | 1 << 5) == 0);
    fleet_kill(fleet, 2);
    cr_expect_neq(check_zone(fleet, "a", 6).report.result, HENGE_STOP_SAFE);
    fleet_destroy(fleet);
}

Test(stop_check, checks_do_not_hold_up_a_failover) {
    struct fleet *fleet = fleet_settled(3);
    const struct henge_stop_query query = {.size_bytes = sizeof(query), .batch_max = 1};
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    fleet_kill(fleet, 2);
    for (uint32_t waited = 0; fleet_status(fleet, 0).down == 0; waited++) {
        cr_assert_lt(waited, 3000);
        for (uint32_t i = 0; i < 2; i++) {
            uint64_t ticket = 0;
            cr_assert_eq(henge_topology_check_stop(fleet->members[i].topology, &query, &ticket,
                                                   &report, NULL, 0),
                         HENGE_BUSY);
        }
        fleet_run(fleet, 10);
    }
    fleet_destroy(fleet); /* with roll calls in progress */
}

Test(stop_check, bad_queries_are_errors) {
    struct fleet *fleet = fleet_create(1, NULL);
    const char *names[] = {"m1", "m9", NULL};
    fleet_start(fleet, 0);
    cr_expect_eq(ask(fleet, 0, (struct henge_stop_query){.batch_max = 1}).status,
                 HENGE_UNSUPPORTED);
    fleet_destroy(fleet);

    fleet = fleet_settled(3);
    struct henge_stop_query query = {.members = names, .members_count = 2};
    const struct outcome outcome = ask(fleet, 0, query);
    cr_expect(outcome.status == HENGE_NOT_FOUND && strstr(outcome.reason, "m9") != NULL);
    cr_expect_eq(check_zone(fleet, "nowhere", 0).status, HENGE_NOT_FOUND);
    query.members_count = 3;
    cr_expect_eq(ask(fleet, 0, query).status, HENGE_INVALID);
    query.members_count = 0;
    cr_expect_eq(ask(fleet, 0, query).status, HENGE_INVALID);
    fleet_destroy(fleet);
}

Test(stop_check, a_member_with_a_slow_disk_may_stop_but_the_others_may_not) {
    struct fleet *fleet = fleet_settled(3);
    struct henge_watchdog *watchdog;
    cr_assert_eq(henge_watchdog_create(fleet->members[2].node, &watchdog), HENGE_OK);
    for (int step = 0; step < 6; step++) {
        henge_watchdog_sync_begin(watchdog);
        fleet_run(fleet, 1000);
        henge_watchdog_sync_end(watchdog);
    }
    cr_expect_eq(result_of(fleet, 1 << 2), HENGE_STOP_SAFE);
    cr_expect_neq(result_of(fleet, 1 << 1), HENGE_STOP_SAFE);
    fleet_destroy(fleet);
}

Test(stop_check, a_member_that_all_others_report_may_stop) {
    struct fleet *fleet = fleet_settled(5);
    struct henge_watchdog *watchdogs[4];
    const struct henge_view *view; /* the nodes of a runtime share their slots */
    henge_reader_begin(fleet->members[4].reader, &view);
    const uint32_t slot = henge_view_self(view);
    henge_reader_end(fleet->members[4].reader);
    for (uint32_t i = 0; i < 4; i++) {
        cr_assert_eq(henge_watchdog_create(fleet->members[i].node, &watchdogs[i]), HENGE_OK);
    }
    for (int step = 0; step < 20; step++) {
        for (uint32_t i = 0; i < 4; i++) {
            henge_watchdog_request(watchdogs[i], slot, false);
        }
        fleet_run(fleet, 500);
    }
    cr_assert_eq(fleet_roster(fleet, 0, 4).status, HENGE_ROSTER_DOWN);
    cr_expect_eq(result_of(fleet, 1 << 4), HENGE_STOP_SAFE);
    cr_expect_neq(result_of(fleet, 1 << 3), HENGE_STOP_SAFE);
    fleet_destroy(fleet);
}

Test(stop_check, the_failing_links_of_a_member_that_is_set_aside_do_not_count_against_others) {
    struct fleet *fleet = fleet_settled(5);
    struct henge_watchdog *watchdog;
    cr_assert_eq(henge_watchdog_create(fleet->members[4].node, &watchdog), HENGE_OK);
    for (int step = 0; step < 20; step++) {
        for (uint32_t i = 0; i < 4; i++) {
            const struct henge_view *view; /* the nodes of a runtime share their slots */
            henge_reader_begin(fleet->members[i].reader, &view);
            henge_watchdog_request(watchdog, henge_view_self(view), false);
            henge_reader_end(fleet->members[i].reader);
        }
        fleet_run(fleet, 500);
    }
    cr_assert_eq(fleet_roster(fleet, 0, 4).status, HENGE_ROSTER_DOWN);
    cr_expect_eq(result_of(fleet, 1 << 4), HENGE_STOP_SAFE);
    cr_expect_neq(result_of(fleet, 1 << 3), HENGE_STOP_SAFE);
    fleet_destroy(fleet);
}
