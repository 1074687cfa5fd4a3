/* I20 to I26 on incidents made by hand: what violates each, and where its preconditions end. */
#include "tools/sim/checkers/checker.h"
#include <criterion/criterion.h>
#include <stdlib.h>

enum { HOSTS = 6, SPARES = 4 /* which start later, if at all */ };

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
    cr_assert(watch_init(&watch, NULL, HOSTS + SPARES));
    watch.period_ns = NS_PER_S;
    watch.suspicion_min_ns = 3 * NS_PER_S;
    watch.suspicion_max_ns = 18 * NS_PER_S;
    watch.settle_ns = 23 * NS_PER_S;
    watch.tombstone_ns = 3600 * NS_PER_S;
    watch.incidents.sides.notice_ns = 15 * NS_PER_S;
    watch.is_quiet = true;
    for (uint32_t host = 0; host < HOSTS + SPARES; host++) {
        watch.incidents.sides.hosts[host].is_owner = true;
    }
    for (uint32_t host = 0; host < HOSTS; host++) {
        watch_boot(&watch, host, false);
        watch.hosts[host].joined_ns = 0;
    }
    watch.counts.agreed_since_ns = 0;
    watch.now_ns = watch.incidents.due_ns = 100 * NS_PER_S;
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
    const struct sim_hosts lower = {0, border, 1}, upper = {border, HOSTS + SPARES - border, 1};
    cut(lower, upper, seconds);
    cut(upper, lower, seconds);
}

static void crash(uint32_t host) {
    watch_action(&watch, &(struct sim_action){.kind = SIM_CRASH, .who = {host, 1, 1}});
    watch_boot(&watch, host, true);
}

static void make_routers(uint32_t first) {
    for (uint32_t host = first; host < HOSTS; host++) {
        watch.incidents.sides.hosts[host].is_owner = false;
    }
}

static void start(uint32_t host, uint32_t seed) {
    watch_boot(&watch, host, false);
    incident_sight(&watch, host, seed, HENGE_ALIVE);
    watch.hosts[host].joined_ns = watch.now_ns;
}

static void restart(uint32_t host, uint32_t seed) {
    watch_action(&watch, &(struct sim_action){.kind = SIM_RESTART, .who = {host, 1, 1}});
    watch_boot(&watch, host, true);
    start(host, seed);
}

/* Lets the actions so far take effect. */
static void end_instant(void) {
    watch_advance(&watch, watch.now_ns + 1);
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
                                         .is_evicted = status == HENGE_LEFT,
                                         .origin = CHANGE_DETECTED};
    end_instant();
    checker->on_change(
        &watch, state,
        &(struct sight){.change = &change, .host = host, .subject = subject, .status = status});
    return take_violations();
}

static bool rejoins(uint32_t host) {
    const struct member_change change = {.payload_changed = true, .origin = CHANGE_SELF};
    end_instant();
    checker->on_change(
        &watch, state,
        &(struct sight){.change = &change, .host = host, .subject = host, .is_joining = true});
    return take_violations();
}

static bool publishes(uint32_t host) {
    end_instant();
    checker->on_event(&watch, state, host, SIM_NOBODY,
                      &(struct henge_event){.type = HENGE_RING_CHANGED});
    return take_violations();
}

static bool counts_absence(uint32_t host) {
    end_instant();
    checker->on_absence(&watch, state, host);
    return take_violations();
}

static bool claims(uint32_t host, bool has_majority) {
    end_instant();
    watch.hosts[host].claims_majority = has_majority;
    checker->on_step(&watch, state, host);
    return take_violations();
}

static bool waits(uint64_t seconds) {
    watch_advance(&watch, watch.now_ns + seconds * NS_PER_S);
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
    cr_expect_not(waits(6) || sees(0, 5, HENGE_DEAD) || publishes(0));
    waits(1);
    cr_expect(sees(0, 5, HENGE_DEAD));
}

Test(incidents, other_faults_overlaps_and_unsettled_clusters_excuse_a_ring) {
    begin(&checker_evidence);
    split(3, 2);
    watch_action(&watch, &(struct sim_action){.kind = SIM_PAUSE, .who = {1, 1, 1}});
    cr_expect_not(publishes(0));
    begin(&checker_evidence);
    split(3, 2);
    waits(1);
    split(3, 2);
    cr_expect_not(waits(2) || publishes(0));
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
    cr_expect_not(waits(10) || sees(0, 1, HENGE_SUSPECT) || counts_absence(1));
    cr_expect(rejoins(1));
    begin(&checker_majority);
    cut((struct sim_hosts){0, 5, 1}, (struct sim_hosts){5, 1 + SPARES, 1}, 60);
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
    watch.hosts[2].ring_held_ns = 28 * NS_PER_S;
    cr_expect_not(waits(1));
    watch.hosts[2].ring_held_ns++;
    cr_expect(waits(1));
}

Test(incidents, i23_routers_cannot_outvote_owners) {
    begin(&checker_routers);
    make_routers(2);
    split(2, 10);
    cr_expect(counts_absence(0) && rejoins(1) && sees(0, 1, HENGE_DEAD));
    cr_expect_not(counts_absence(2) || sees(0, 2, HENGE_DEAD) || sees(2, 0, HENGE_DEAD));
    begin(&checker_routers);
    make_routers(3);
    split(2, 10);
    cr_expect_not(counts_absence(0));
}

Test(incidents, i24_every_absent_owner_must_find_out) {
    begin(&checker_absences);
    split(4, 10);
    cr_expect_not(sees(0, 4, HENGE_DEAD) || sees(0, 5, HENGE_DEAD) || sees(5, 0, HENGE_DEAD));
    cr_expect_not(counts_absence(4) || waits(24));
    cr_expect(waits(1));
    cr_expect(watch.violations_count == 1 && watch.kept[0].host == 5);
}

Test(incidents, i21_follows_restarts_and_later_cuts) {
    begin(&checker_majority);
    split(4, 20);
    restart(0, 1);
    waits(26);
    cr_expect(counts_absence(0) && rejoins(0));
    split(2, 20); /* only 2 and 3 have been in both majorities */
    cr_expect_not(waits(21) || counts_absence(0) || counts_absence(5));
    cr_expect(counts_absence(2));
    waits(20);
    split(2, 20);
    cr_expect(counts_absence(5));
}

Test(incidents, i21_a_returning_minority_does_not_count_immediately) {
    begin(&checker_majority);
    split(4, 20);
    waits(21);
    crash(3);
    cr_expect_not(counts_absence(0));
    begin(&checker_majority);
    split(4, 20);
    waits(26);
    crash(3);
    cr_expect(counts_absence(0));
}

Test(incidents, i21_a_member_that_restarts_into_a_returning_minority_has_changed_sides) {
    for (uint32_t seed = 0; seed < HOSTS; seed += HOSTS - 1) {
        begin(&checker_majority);
        split(4, 20);
        waits(21);
        restart(3, seed);
        cr_expect_eq(counts_absence(1), seed == 0);
        cr_expect_eq(counts_absence(3), seed == 0);
    }
}

Test(incidents, i21_only_counts_the_absences_of_a_leaky_cut) {
    begin(&checker_majority);
    cut((struct sim_hosts){1, 4, 1}, (struct sim_hosts){5, 1, 1}, 60);
    cut((struct sim_hosts){5, 1, 1}, (struct sim_hosts){1, 4, 1}, 60);
    cr_expect_not(counts_absence(1) || counts_absence(5));
    cr_expect_eq(watch.counts.needless_absences, 1);
}

Test(incidents, i24_needs_a_majority_that_remembers) {
    begin(&checker_absences);
    split(4, 60);
    cr_expect_not(sees(0, 5, HENGE_DEAD) || waits(10));
    restart(0, 1);
    cr_expect(waits(100));
    split(4, 60);
    cr_expect_not(sees(0, 5, HENGE_DEAD) || sees(5, 4, HENGE_DEAD) || waits(10));
    for (uint32_t host = 0; host < 4; host++) {
        crash(host);
    }
    cr_expect_not(waits(100));
}

/* The cut is one-way, so it might have leaked, and the newcomers may have been confirmed. */
Test(incidents, i24_counts_newcomers_only_if_they_have_a_majority) {
    for (int have_majority = 0; have_majority <= 1; have_majority++) {
        begin(&checker_absences);
        cut((struct sim_hosts){4, 2 + SPARES, 1}, (struct sim_hosts){0, 4, 1}, 10);
        for (uint32_t host = HOSTS; host < HOSTS + SPARES; host++) {
            start(host, 5);
            watch.hosts[host].claims_majority = true;
        }
        waits(2);
        for (uint32_t host = 4; host < HOSTS + SPARES; host++) {
            cr_expect_not(sees(host, 0, HENGE_DEAD));
            watch.hosts[host].claims_majority = have_majority;
            checker->on_step(&watch, state, host);
        }
        cr_expect_eq(waits(100), have_majority);
    }
}

Test(incidents, i25_a_newcomer_that_died_in_a_minority_may_be_listed) {
    begin(&checker_claims);
    split(3, 20);
    waits(1);
    start(HOSTS, 5);
    waits(1);
    crash(HOSTS);
    waits(10);
    cr_expect_eq(watch.incidents.sides.owners, HOSTS);
    waits(60);
    cr_expect_eq(watch.incidents.sides.owners, HOSTS + 1);
}

Test(incidents, i25_a_minority_cannot_grow_into_a_majority) {
    begin(&checker_claims);
    split(4, 100);
    cr_expect_not(waits(14) || claims(5, true) || claims(0, true));
    cr_expect(claims(0, false));
    for (uint32_t host = HOSTS; host < HOSTS + SPARES; host++) {
        start(host, 5);
    }
    cr_expect_not(waits(30) || claims(4, false));
    cr_expect(claims(5, true) && claims(HOSTS, true) && claims(1, false));
    waits(100);
    cr_expect(claims(HOSTS + 1, false));
}

Test(incidents, i25_a_joining_node_may_lack_a_claim_but_not_make_a_false_one) {
    begin(&checker_claims);
    split(5, 100);
    waits(20);
    restart(3, 0);
    start(HOSTS, 5);
    watch.hosts[3].joined_ns = watch.hosts[HOSTS].joined_ns = WATCH_NEVER;
    cr_expect_not(waits(3) || claims(3, false));
    cr_expect(claims(HOSTS, true));
    watch.hosts[3].joined_ns = watch.now_ns;
    cr_expect(claims(3, false));
}

Test(incidents, i25_crashed_owners_count_until_they_may_be_replaced) {
    begin(&checker_claims);
    crash(4);
    crash(5);
    cr_expect(claims(0, false));
    crash(3);
    cr_expect(!waits(16) && claims(1, true));
    begin(&checker_claims);
    crash(5);
    start(HOSTS, 0);
    waits(60);
    crash(HOSTS);
    waits(60);
    crash(4);
    crash(3);
    cr_expect_not(waits(16) || claims(1, true) || claims(1, false));
}

Test(incidents, i26_a_restart_does_not_undo_an_eviction) {
    begin(&checker_evictions);
    split(5, 60);
    for (uint32_t host = 0; host < 4; host++) {
        cr_expect_not(sees(4, 5, HENGE_ALIVE) || sees(host, 5, HENGE_LEFT) || waits(6));
    }
    restart(0, 1);
    cr_expect_not(sees(0, 5, HENGE_ALIVE) || sees(0, 5, HENGE_LEFT) || waits(6), "soon corrected");
    restart(0, 1);
    cr_expect_not(sees(0, 5, HENGE_ALIVE));
    cr_expect(waits(3));
    cr_expect(sees(0, 5, HENGE_ALIVE));
}
