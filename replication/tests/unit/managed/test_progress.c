/* replication/tests/unit/managed/test_progress.c - changes, limits and fetches that must neither
 * cost keys their availability nor repeat work. */
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

TestSuite(managed_progress, .timeout = 240);

/* Detection, the grace period and one more epoch, in simulated time. */
enum { RECOVERY_MS = 15000 };

static uint32_t count_in_log(const struct fleet *fleet, const char *text) {
    uint32_t count = 0;
    for (const char *at = fleet->log; (at = strstr(at, text)) != NULL; at++) {
        count++;
    }
    return count;
}

static void expect_available(struct fleet *fleet) {
    fleet_run(fleet, RECOVERY_MS);
    cr_assert_eq(fleet_write(fleet, 1), FLEET_KEYS, "%s", fleet_log_tail(fleet));
}

static void expect_quiet(struct fleet *fleet, uint32_t ms) {
    fleet_run(fleet, 500); /* for the checkpoint that follows a down mark */
    const uint64_t epoch = fleet_status(fleet, 0).epoch;
    fleet_run(fleet, ms);
    cr_assert_eq(fleet_status(fleet, 0).epoch, epoch, "%s", fleet_log_tail(fleet));
}

/* Starts members that never finish their fetches, and waits until they are all joining. */
static void start_joiners(struct fleet *fleet, uint32_t first, uint32_t end) {
    for (uint32_t i = first; i < end; i++) {
        fleet->members[i].fetches_left = 0;
        fleet_start(fleet, i);
    }
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).members == end);
}

static void restart(struct fleet *fleet, uint32_t index) {
    fleet->members[index].fetches_left = UINT32_MAX;
    fleet_start(fleet, index);
}

/* Has enough virtual nodes for every combination of owners to occur. */
static struct fleet *fleet_of_six(void) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->config.vnodes = 32;
    return fleet_form(fleet, 6);
}

/* --- Changes that would cost a quorum --- */

Test(managed_progress, dead_joiners_are_withdrawn_under_a_hold_and_join_when_they_return) {
    struct fleet *fleet = fleet_settled(3);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_OK);
    start_joiners(fleet, 3, 6);
    for (uint32_t i = 3; i < 6; i++) {
        fleet_kill(fleet, i);
    }
    expect_available(fleet);
    expect_quiet(fleet, 20000);
    cr_expect(fleet_status(fleet, 0).is_held && fleet_status(fleet, 0).is_settled);
    for (uint32_t i = 3; i < 6; i++) {
        restart(fleet, i);
    }
    fleet_settle(fleet, 6);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_progress, a_dead_joiner_keeps_its_progress_until_an_owner_fails_too) {
    struct fleet *fleet = fleet_settled(4);
    start_joiners(fleet, 4, 5);
    const uint64_t change_epoch = fleet_status(fleet, 0).change_epoch;
    fleet_kill(fleet, 4);
    expect_available(fleet);
    cr_expect_eq(fleet_status(fleet, 0).change_epoch, change_epoch);
    fleet_kill(fleet, 3);
    expect_available(fleet);
    cr_expect_eq(fleet_status(fleet, 0).change_epoch, 0);
    fleet_destroy(fleet);
}

Test(managed_progress, joiners_that_keep_crashing_cause_only_one_outage) {
    struct fleet *fleet = fleet_settled(3);
    start_joiners(fleet, 3, 6);
    for (uint32_t round = 0; round < 4; round++) {
        for (uint32_t i = 3; i < 6; i++) {
            fleet_kill(fleet, i);
        }
        cr_assert(round == 0 || fleet_write(fleet, 1) == FLEET_KEYS, "%s", fleet_log_tail(fleet));
        expect_available(fleet);
        for (uint32_t i = 3; i < 6; i++) {
            fleet_start(fleet, i);
        }
        fleet_run(fleet, 10000);
        cr_assert(fleet_status(fleet, 0).change_epoch != 0);
    }
    fleet_destroy(fleet);
}

static bool is_draining(struct fleet *fleet, uint32_t index) {
    return fleet_roster(fleet, 0, index).next_weight == 0;
}

static uint32_t write_available_keys(struct fleet *fleet) {
    fleet_run(fleet, RECOVERY_MS);
    return fleet_write(fleet, 1);
}

/* With members 4 and 5 down, a drain of member 3 would make both of them owners of more ranges. */
static void check_drain_waits(bool is_by_operator, bool fails_first) {
    struct fleet *fleet = fleet_of_six();
    fleet_kill(fleet, 4);
    fleet_kill(fleet, 5);
    const uint32_t available = write_available_keys(fleet);
    if (!fails_first) {
        restart(fleet, 4);
        restart(fleet, 5);
        fleet_settle(fleet, 6);
        fleet->members[4].fetches_left = 0;
    }
    cr_assert_eq(is_by_operator
                     ? fleet_change(fleet, 0, HENGE_CHANGE_DRAIN, "m3", NULL)
                     : henge_node_set_ring_state(fleet->members[3].node, HENGE_RING_DRAINING),
                 HENGE_OK);
    if (!fails_first) {
        FLEET_AWAIT(fleet, is_draining(fleet, 3));
        fleet_kill(fleet, 4);
        fleet_kill(fleet, 5);
    }
    cr_assert_eq(write_available_keys(fleet), available, "%s", fleet_log_tail(fleet));
    cr_expect_eq(fleet_status(fleet, 0).queued, is_by_operator);
    cr_expect_eq(count_in_log(fleet, "suspended") > 0, !fails_first);
    cr_expect(count_in_log(fleet, "would leave keys without a quorum") > 0);
    expect_quiet(fleet, 10000);
    restart(fleet, 4);
    restart(fleet, 5);
    fleet_settle(fleet, 5);
    cr_expect(is_draining(fleet, 3) && fleet_write(fleet, 1) == FLEET_KEYS);
    fleet_destroy(fleet);
}

Test(managed_progress, a_drain_onto_members_that_are_down_waits_for_them) {
    check_drain_waits(true, true);
    check_drain_waits(false, true);
}

Test(managed_progress, a_drain_onto_members_that_fail_is_suspended_and_resumed) {
    check_drain_waits(true, false);
    check_drain_waits(false, false);
}

Test(managed_progress, a_replacement_that_dies_returns_to_the_queue) {
    struct fleet *fleet = fleet_settled(3);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_REPLACE, "m1", "m3"), HENGE_OK);
    fleet_kill(fleet, 2);
    expect_available(fleet);
    cr_expect_eq(fleet_status(fleet, 0).queued, 1);
    restart(fleet, 3);
    restart(fleet, 2);
    fleet_settle(fleet, 3);
    cr_expect_str_eq(fleet_roster(fleet, 0, 3).tokens_of, "m1");
    fleet_destroy(fleet);
}

Test(managed_progress, a_change_that_waits_can_be_overtaken_or_aborted) {
    struct fleet *fleet = fleet_of_six();
    fleet_kill(fleet, 4);
    fleet_kill(fleet, 5);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 2);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_DRAIN, "m3", NULL), HENGE_OK);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_ABORT, NULL, NULL), HENGE_OK);
    cr_expect(fleet_status(fleet, 0).queued == 0 && !is_draining(fleet, 3));
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_DRAIN, "m3", NULL), HENGE_OK);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_OUT, "m5", NULL), HENGE_OK);
    FLEET_AWAIT(fleet, is_draining(fleet, 5));
    cr_expect(fleet_status(fleet, 0).queued == 1 && !is_draining(fleet, 3));
    fleet_destroy(fleet);
}

/* --- Members that are set aside --- */

Test(managed_progress, a_failing_member_is_taken_out_only_after_it_has_stopped) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->options.out_after_ms = 20000;
    fleet_form(fleet, 5);
    cr_assert_eq(henge_node_set_health(fleet->members[4].node, HENGE_FAILING), HENGE_OK);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    expect_quiet(fleet, 45000);
    fleet_kill(fleet, 4);
    expect_quiet(fleet, 15000); /* the delay begins only now */
    fleet_settle(fleet, 4);
    fleet_destroy(fleet);
}

/* --- Memory limits --- */

static void expect_failover(struct fleet *fleet, uint32_t index, uint32_t members) {
    fleet_kill(fleet, index);
    FLEET_AWAIT(fleet, fleet_write(fleet, 1) == FLEET_KEYS);
    restart(fleet, index);
    fleet_settle(fleet, members);
}

Test(managed_progress, the_record_stays_within_the_lowest_limit_of_any_member) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->config.vnodes = 64;
    fleet_form(fleet, 3);
    fleet->config.ring_installed_bytes_max = 2200;
    fleet_start(fleet, 3);
    fleet_settle(fleet, 4);
    for (uint32_t i = 0; i < 70; i++) { /* fills the history */
        cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_OK);
        cr_assert_leq(fleet_stored(fleet).record_bytes, 2200);
    }
    expect_failover(fleet, 0, 4);
    cr_assert_leq(fleet_stored(fleet).record_bytes, 2200);
    fleet_destroy(fleet);
}

static bool is_reported_full(const struct fleet *fleet) {
    return strstr(fleet->log, "m3: condition topology_full raised") != NULL;
}

/* The limit in the fleet's configuration allows four members, but not five. */
static void check_growth_is_refused(struct fleet *fleet, const char *setting) {
    fleet_form(fleet, 4);
    fleet_start(fleet, 4);
    fleet_run(fleet, 10000);
    cr_assert_eq(fleet_status(fleet, 0).members, 4);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_JOIN, "m4", NULL), HENGE_REFUSED);
    cr_expect(count_in_log(fleet, setting) >= 2, "%s", fleet_log_tail(fleet));
    cr_expect(is_reported_full(fleet), "%s", fleet_log_tail(fleet));
    expect_failover(fleet, 1, 4);
    fleet_kill(fleet, 4);
    FLEET_AWAIT(fleet, count_in_log(fleet, "m3: condition topology_full cleared") > 0);
    fleet_destroy(fleet);
}

Test(managed_progress, growth_beyond_a_limit_is_refused_and_failover_continues) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->config.ring_installed_bytes_max = 2180;
    check_growth_is_refused(fleet, "ring.installed_bytes_max = 2180; raise that to at least");
    fleet = fleet_create(1, NULL);
    fleet->config.vnodes = 240;
    fleet->config.ring_points_max = 1000;
    check_growth_is_refused(fleet, "ring.points_max = 1000; raise that to at least 1200");
}

Test(managed_progress, a_limit_that_no_record_fits_prevents_the_initialization) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->config.ring_installed_bytes_max = 1024;
    fleet->options.init_members = 4;
    for (uint32_t i = 0; i < 4; i++) {
        fleet_start(fleet, i);
    }
    FLEET_AWAIT(fleet, is_reported_full(fleet));
    cr_expect(fleet_stored(fleet).record_bytes == 0 &&
              count_in_log(fleet, "cannot be initialized") > 0);
    fleet_destroy(fleet);
}

Test(managed_progress, a_joiner_with_a_low_limit_does_not_hold_up_another) {
    struct fleet *fleet = fleet_settled(3);
    const struct henge_config config = fleet->config;
    fleet->config.ring_installed_bytes_max = 1024;
    fleet_start(fleet, 3);
    fleet->config = config;
    fleet_start(fleet, 4);
    FLEET_AWAIT(fleet, fleet_roster(fleet, 0, 4).weight == 1);
    cr_expect_null(fleet_roster(fleet, 0, 3).name);
    cr_expect(count_in_log(fleet, "m3 has ring.installed_bytes_max = 1024") > 0);
    fleet_destroy(fleet);
}

/* --- Fetches --- */

/* Member 1 gains the ranges of member 4, and cannot fetch those that member 5 also owned. */
static struct fleet *fleet_with_blocked_fetches(void) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->options.fetches_max = 1;
    fleet->options.init_members = 6;
    for (uint32_t i = 0; i < 6; i++) {
        snprintf(fleet->config.zone, sizeof(fleet->config.zone), "z%u", i % 3);
        fleet_start(fleet, i);
    }
    fleet_settle(fleet, 6);
    cr_assert(fleet_write(fleet, 1) == FLEET_KEYS);
    fleet_kill(fleet, 4);
    fleet_kill(fleet, 5);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 2);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_OUT, "m4", NULL), HENGE_OK);
    fleet_run(fleet, 10000);
    return fleet;
}

Test(managed_progress, blocked_fetches_do_not_starve_other_fetches) {
    struct fleet *fleet = fleet_with_blocked_fetches();
    uint32_t blocked = 0;
    for (uint32_t key = 0; key < FLEET_KEYS; key++) {
        const bool is_blocked =
            fleet->members[4].versions[key] != 0 && fleet->members[5].versions[key] != 0;
        cr_assert(is_blocked || fleet->members[1].versions[key] != 0, "key %u is missing", key);
        blocked += is_blocked;
    }
    cr_expect(blocked > 0);
    (void)fleet_take_counts(fleet);
    fleet_run(fleet, 10000);
    cr_expect_eq(fleet_take_counts(fleet).cancelled, 0);
    snprintf(fleet->config.zone, sizeof(fleet->config.zone), "z2");
    restart(fleet, 5);
    fleet_settle(fleet, 5);
    fleet_destroy(fleet);
}

Test(managed_progress, blocked_fetches_do_not_starve_catching_up) {
    struct fleet *fleet = fleet_with_blocked_fetches();
    char aside[2 * FLEET_PATH_BYTES];
    snprintf(aside, sizeof(aside), "%s/aside", fleet->directory);
    cr_assert_eq(rename(fleet->members[1].data_dir, aside), 0);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_OK);
    FLEET_AWAIT(fleet, fleet_roster(fleet, 0, 1).status == HENGE_ROSTER_DOWN);
    cr_assert_eq(rename(aside, fleet->members[1].data_dir), 0);
    FLEET_AWAIT(fleet, fleet_roster(fleet, 0, 1).status == HENGE_ROSTER_UP);
    cr_expect(fleet_status(fleet, 0).change_epoch != 0);
    fleet_destroy(fleet);
}
