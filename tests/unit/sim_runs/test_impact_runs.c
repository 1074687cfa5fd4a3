/* Scenarios with correlated faults: their language, and the impact that their runs report. */
#include "tests/unit/sim_runs/reading.h"
#include "tools/sim/report/run.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(impact_runs, .fini = reading_close, .timeout = 120);

static struct run_result result;
static const struct impact_result *const impact = &result.figures.impact;
static const struct impact_scope *const majority = &result.figures.impact.scopes[SCOPE_MAJORITY];

static void run(const char *text) {
    reading_whole(text);
    run_scenario(&reading, &(struct run_options){.mask = 0}, &result);
    cr_assert(result.is_done);
}

/* Returns the hosts of all actions as a bit mask. */
static uint32_t hosts_in(const char *text) {
    uint32_t mask = 0;
    cr_assert(reading_open(text), "%s", reading.reason);
    for (size_t i = 0; i < reading.count; i++) {
        for (uint32_t host = 0; host < reading.settings.hosts; host++) {
            mask |= (uint32_t)sim_hosts_has(&reading.actions[i].who, host) << host;
        }
    }
    return mask;
}

Test(impact_runs, sets_of_hosts) {
    cr_expect_eq(hosts_in("nodes 12\nzones 4\nat 1 crash zone 1"), 0x222);
    cr_expect_eq(hosts_in("nodes 12\nzones 4\nat 1 crash not zone 1"), 0xddd);
    cr_expect_eq(reading.count, 3);
    cr_expect_eq(hosts_in("nodes 6\nzones 4\nat 1 crash not zone 0"), 0x2e);
    cr_expect_eq(hosts_in("nodes 12\nat 1 crash last 25%"), 0xe00);
    cr_expect_eq(hosts_in("nodes 12\nat 1 crash not first 2 process"), 0xffc);
    cr_expect_eq(hosts_in("at 1 crash none\nat 1 cut 1 from not all"), 0);
    cr_expect_eq(hosts_in("group zone 2\ngroup not 3\nat 1 cut zone from not for 1"), 0xc);
}

#define PARTIAL_CUT "nodes 12\nzones 3\nduration 30\nat 10 cut zone 1 to zone 2\nat 20 mark\n"

Test(impact_runs, requests_need_a_direct_link) {
    run(PARTIAL_CUT "set probe.reachability no\n");
    cr_expect_float_eq(impact->requests.failed_partitioned, 1.0 / 3, 0.02);
    cr_expect_float_eq(impact->requests.failed.mean, 2.0 / 9, 0.02);
    run(PARTIAL_CUT "hints on\n");
    cr_expect_lt(impact->requests.failed_partitioned, 0.01);
}

Test(impact_runs, a_crash_after_an_outage_soon_leaves_the_routes) {
    run("nodes 60\nhints on\nduration 20\nat 10 cut all to all for 2\nat 13 crash 7\nat 14.5 mark\n");
    cr_expect_float_eq(impact->requests.failed.mean, 0, 1e-9);
}

Test(impact_runs, every_router_soon_notices_the_loss_of_a_zone) {
    run("nodes 36\nzones 3\nrouters last 12\nduration 30\n"
        "at 10 cut last 12 from zone 1 except last 12\nat 20 mark\n");
    cr_expect_float_eq(impact->requests.failed.mean, 0, 1e-9);
}

Test(impact_runs, mistakes_are_explained) {
    static const char *const cases[][2] = {
        {"at 1 crash zone 0", "there are no zones"},
        {"zones 2\nat 1 crash zone 2", "expected 0..1"},
        {"at 1 crash last 6", "expected 1..5"},
        {"at 1 crash not", "missing hosts"},
        {"at 1 link-delay 1 5ms", "missing \"to HOSTS\""},
        {"routers not 2", "evenly spaced"},
        {"routers 1 2", "unexpected word"},
        {"hints 1ns", "at least 1ms"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_expect_not(reading_open(cases[i][0]), "%s", cases[i][0]);
        cr_expect(strstr(reading.reason, cases[i][1]), "%s", reading.reason);
    }
}

Test(impact_runs, a_bootstrap_is_not_measured) {
    run("duration 5");
    cr_expect_not(result.figures.has_impact);
}

Test(impact_runs, a_crash_costs_its_share_with_and_without_built_rings) {
    run("nodes 10\nduration 25\nat 10 crash 3");
    cr_expect_float_eq(majority->keys_moved, 0.1, 1e-9);
    run("nodes 80\nduration 25\nat 10 crash 3");
    cr_expect_float_eq(majority->keys_moved, 1.0 / 80, 1e-9);
    cr_expect_float_eq(majority->keys_necessary, 1.0 / 80, 1e-9);
    cr_expect(majority->rings == 1 && majority->flagged == 0 && impact->wrong_rings == 0);
}

Test(impact_runs, departures_and_restarts_are_not_healthy_members) {
    run("nodes 10\nduration 40\nat 10 leave 3\nat 12 restart 4\nat 14 evict 0 5");
    cr_expect(majority->members == 7 && majority->flagged == 0 && majority->left_ring == 0);
}

Test(impact_runs, a_router_moves_no_keys) {
    run("nodes 10\nrouters last 2\nduration 25\nat 10 crash 9");
    cr_expect_eq(result.figures.undetected, 0);
    cr_expect(majority->members == 9 && majority->rings == 0 && impact->wrong_rings == 0);
}

Test(impact_runs, a_paused_member_counts_a_real_absence) {
    run("nodes 10\nduration 50\nat 10 pause 3 for 20");
    cr_expect(impact->absences.real == 1 && impact->absences.counted == 1);
    cr_expect(impact->absences.missed == 0 && impact->absences.false_all == 0);
}

Test(impact_runs, hints_flag_a_crash_sooner) {
    run("nodes 20\nduration 60\nat 10 roll 1..5 gap 10 crash");
    const uint64_t unhinted_ns = result.figures.flag_all.max_ns;
    run("nodes 20\nhints on\nduration 60\nat 10 roll 1..5 gap 10 crash");
    cr_expect_lt(result.figures.flag_all.max_ns, 600 * NS_PER_MS);
    cr_expect_gt(unhinted_ns, 600 * NS_PER_MS);
}

Test(impact_runs, a_link_delay_has_a_direction_and_an_end) {
    run("duration 12\nat 5 link-delay 0 80ms to rest\nat 10 mark\nat 10 metadata 0");
    cr_expect_geq(result.figures.dissemination.median_ns, 80 * NS_PER_MS);
    /* With more nodes, host 0 might have to pass the record on. */
    run("nodes 2\nduration 12\nat 5 link-delay 0 80ms to rest\nat 10 mark\nat 10 metadata 1");
    cr_expect_lt(result.figures.dissemination.max_ns, 80 * NS_PER_MS);
    run("duration 12\nat 5 link-delay 0 80ms to rest for 2\nat 10 mark\nat 10 metadata 0");
    cr_expect_lt(result.figures.dissemination.max_ns, 80 * NS_PER_MS);
}

Test(impact_runs, a_minority_does_not_grow_into_the_majority) {
    run("nodes 5\nduration 40\nat 0 start 0..2\nat 10 cut 0..1 from 2..4\nat 20 start 3..4 through 2");
    cr_expect(majority->members == 2 && impact->absences.real == 1);
}
