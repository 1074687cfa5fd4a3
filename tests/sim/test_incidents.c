/* I20 to I24 on incidents made by hand: what violates each, and where its preconditions end. */
#include "tools/sim/checkers/checker.h"
#include <criterion/criterion.h>
#include <stdlib.h>

enum { HOSTS = 6 };

static struct watch watch;
static const struct checker *checker;
static void *state;

static void finish(void) {
    if (checker != NULL) {
        if (checker->deinit != NULL) {
            checker->deinit(&watch, state);
        }
        free(state);
        watch_deinit(&watch);
    }
}

TestSuite(incidents, .fini = finish);

/* A new cluster that has long agreed. */
static void begin(const struct checker *tested) {
    finish();
    cr_assert(watch_init(&watch, NULL, HOSTS));
    watch.period_ns = NS_PER_S;
    watch.suspicion_min_ns = 3 * NS_PER_S;
    watch.suspicion_max_ns = 18 * NS_PER_S;
    watch.settle_ns = 23 * NS_PER_S;
    watch.is_quiet = true;
    for (uint32_t host = 0; host < HOSTS; host++) {
        watch_boot(&watch, host, false);
    }
    watch.counts.agreed_since_ns = 0;
    watch.now_ns = 100 * NS_PER_S;
    checker = tested;
    state = calloc(1, checker->state_bytes + 1);
    cr_assert(state != NULL && (checker->init == NULL || checker->init(&watch, state)));
}

static void cut(struct sim_hosts from, struct sim_hosts to, uint64_t seconds) {
    watch_action(&watch,
                 &(struct sim_action){
                     .kind = SIM_CUT, .who = from, .other = to, .duration_ns = seconds * NS_PER_S});
}

static void split(uint32_t border, uint64_t seconds) {
    const struct sim_hosts lower = {0, border, 1}, upper = {border, HOSTS - border, 1};
    cut(lower, upper, seconds);
    cut(upper, lower, seconds);
}

static void crash(uint32_t host) {
    watch_action(&watch, &(struct sim_action){.kind = SIM_CRASH, .who = {host, 1, 1}});
    watch_boot(&watch, host, true);
}

/* Each of the following returns whether it caused a violation. */

static bool take_violations(void) {
    const bool has_any = watch.violations_by[checker->number] > 0;
    watch.violations_by[checker->number] = 0;
    return has_any;
}

static bool sees(uint32_t host, uint32_t subject, uint8_t status) {
    const struct member_change change = {.before_status =
                                             status == HENGE_DEAD ? HENGE_SUSPECT : HENGE_ALIVE,
                                         .status = status,
                                         .origin = CHANGE_DETECTED};
    checker->on_change(
        &watch, state,
        &(struct sight){.change = &change, .host = host, .subject = subject, .status = status});
    return take_violations();
}

static bool rejoins(uint32_t host) {
    const struct member_change change = {.payload_changed = true, .origin = CHANGE_SELF};
    checker->on_change(
        &watch, state,
        &(struct sight){.change = &change, .host = host, .subject = host, .is_joining = true});
    return take_violations();
}

static bool publishes(uint32_t host) {
    checker->on_event(&watch, state, host, SIM_NOBODY,
                      &(struct henge_event){.type = HENGE_RING_CHANGED});
    return take_violations();
}

static bool counts_absence(uint32_t host) {
    checker->on_absence(&watch, state, host);
    return take_violations();
}

static bool waits(uint64_t seconds) {
    watch.now_ns += seconds * NS_PER_S;
    if (checker->on_sample != NULL) {
        checker->on_sample(&watch, state);
    }
    return take_violations();
}

Test(incidents, i20_a_short_cut_allows_only_suspicions) {
    begin(&checker_evidence);
    split(3, 2);
    cr_expect_not(sees(0, 5, HENGE_SUSPECT));
    cr_expect(sees(0, 5, HENGE_DEAD) && publishes(0));
    crash(5);
    cr_expect_not(sees(0, 5, HENGE_DEAD) || publishes(0));
    cr_expect(sees(0, 4, HENGE_DEAD));
}

Test(incidents, i20_a_long_cut_allows_deaths_until_soon_after_its_end) {
    begin(&checker_evidence);
    split(3, 5);
    cr_expect_not(waits(7) || sees(0, 5, HENGE_DEAD) || publishes(0));
    waits(1);
    cr_expect(sees(0, 5, HENGE_DEAD));
}

Test(incidents, only_a_lone_fault_in_a_settled_cluster_is_judged) {
    begin(&checker_evidence);
    split(3, 2);
    watch_action(&watch, &(struct sim_action){.kind = SIM_PAUSE, .who = {1, 1, 1}});
    cr_expect_not(publishes(0));
    begin(&checker_evidence);
    split(3, 2);
    waits(1);
    split(3, 2);
    cr_expect_not(publishes(0));
    begin(&checker_evidence);
    watch.counts.agreed_since_ns = WATCH_NEVER;
    split(3, 2);
    cr_expect_not(publishes(0));
}

Test(incidents, i21_protects_the_majority_from_itself) {
    begin(&checker_majority);
    split(4, 60);
    cr_expect(sees(0, 1, HENGE_SUSPECT) && sees(0, 1, HENGE_DEAD) && rejoins(1) &&
              counts_absence(1));
    cr_expect_not(sees(0, 5, HENGE_DEAD) || sees(5, 0, HENGE_DEAD) || rejoins(5) ||
                  counts_absence(5));
    watch.is_quiet = false;
    cr_expect_not(sees(0, 1, HENGE_SUSPECT));
    crash(3); /* the rest are only half */
    cr_expect_not(rejoins(1));
}

Test(incidents, i21_allows_doubt_while_the_sides_are_unclear) {
    begin(&checker_majority);
    split(4, 10);
    cr_expect_not(sees(0, 1, HENGE_SUSPECT) || counts_absence(1));
    cr_expect(rejoins(1));
    begin(&checker_majority);
    cut((struct sim_hosts){0, 5, 1}, (struct sim_hosts){5, 1, 1}, 60);
    cr_expect_not(sees(0, 1, HENGE_SUSPECT));
    cr_expect(sees(0, 1, HENGE_DEAD));
    begin(&checker_majority);
    cut((struct sim_hosts){0, 1, 1}, (struct sim_hosts){1, 1, 1}, 60);
    cr_expect_not(sees(0, 1, HENGE_DEAD));
}

Test(incidents, i22_simultaneous_crashes_are_batched) {
    begin(&checker_batching);
    crash(4);
    crash(5);
    cr_expect_not(sees(0, 5, HENGE_SUSPECT) || sees(1, 5, HENGE_SUSPECT) || waits(3));
    cr_expect_not(sees(1, 5, HENGE_DEAD) || publishes(1) || publishes(2));
    cr_expect(publishes(0));
    crash(3);
    cr_expect_not(publishes(0));
}

Test(incidents, i22_a_ring_is_not_held_back_forever) {
    begin(&checker_batching);
    watch.hosts[2].ring_held_ns = 24 * NS_PER_S;
    cr_expect_not(waits(1));
    watch.hosts[2].ring_held_ns++;
    cr_expect(waits(1));
}

Test(incidents, i23_routers_cannot_outvote_owners) {
    begin(&checker_routers);
    watch.incident.routers = (struct sim_hosts){2, 4, 1};
    split(2, 10);
    cr_expect(counts_absence(0) && rejoins(1) && sees(0, 1, HENGE_DEAD));
    cr_expect_not(counts_absence(2) || sees(0, 2, HENGE_DEAD) || sees(2, 0, HENGE_DEAD));
    begin(&checker_routers);
    watch.incident.routers = (struct sim_hosts){3, 3, 1};
    split(2, 10);
    cr_expect_not(counts_absence(0));
}

Test(incidents, i24_every_absent_owner_must_find_out) {
    begin(&checker_absences);
    split(4, 10);
    cr_expect_not(sees(0, 4, HENGE_DEAD) || sees(0, 5, HENGE_DEAD) || sees(5, 0, HENGE_DEAD));
    cr_expect_not(counts_absence(4) || waits(32));
    cr_expect(waits(1));
    cr_expect(watch.violations_count == 1 && watch.kept[0].host == 5);
}
