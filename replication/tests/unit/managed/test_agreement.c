/* replication/tests/unit/managed/test_agreement.c - the status, the advice, ok-to-stop and the
 * coordinator agree on which keys can be served.
 *
 * Each of the four reads the same random view through its own code. They differ in which members
 * they count on, so each is compared with a brute-force evaluation of its own assumptions. Once the
 * record has caught up with gossip those are the same, and so must be the results. */
#include "base/sanitizer.h"
#include "replication/lib/topology/maintenance/stop_set.h"
#include "tests/support/tier.h"
#include "replication/tests/unit/managed/bare_coordinator.h"
#include "replication/tests/unit/managed/brute_force.h"
#include <criterion/criterion.h>

#if SANITIZER_ADDRESS || defined(SANITIZER_THREAD)
enum { CLUSTERS = 100 };
#else
enum { CLUSTERS = 1000 };
#endif
enum { STATES_PER_CLUSTER = 100 };

#define EXACT 1e-9
#define ONE_PPM 1.001e-6

/* Criterion's own assertions are too slow to run millions of times. */
#define CHECK(trial, condition) check(trial, condition, #condition)

struct trial {
    uint32_t seed, number;
    struct random random;
    struct random_cluster *cluster;
    struct pieces pieces;
    uint32_t electors;
    uint32_t leading, answering; /* according to gossip, without the failing members */
};

/* What the four have said about one state. */
struct opinions {
    double unavailable;
    bool lacks_quorum[2], advises_abort, advises_loss;
    double without_quorum;
    bool is_stop_refused;
    bool is_change_blocked;
};

static void check(const struct trial *trial, bool is_true, const char *condition) {
    if (!is_true) {
        cr_assert_fail("seed %u, state %u: %s", trial->seed, trial->number, condition);
    }
}

static bool is_near(double one, double other, double tolerance) {
    return one - other <= tolerance && other - one <= tolerance;
}

static bool is_majority_of_electors(const struct trial *trial, uint32_t members) {
    return 2 * __builtin_popcount(members & trial->electors) > __builtin_popcount(trial->electors);
}

/* A suspect counts until it is marked down, provided that a majority is left to do so. */
static void members_classify(struct trial *trial) {
    const struct random_cluster *cluster = trial->cluster;
    const uint32_t *processes = cluster->processes;
    trial->electors = 0;
    for (uint32_t i = 0; i < cluster->record->members_count; i++) {
        trial->electors |= cluster->record->members[i].weight != 0 ? 1u << i : 0;
    }
    trial->electors &= ~(cluster->lost & cluster->down);
    trial->leading = processes[PROCESS_RUNNING];
    if (is_majority_of_electors(trial, ~(processes[PROCESS_DEAD] | processes[PROCESS_SUSPECT]))) {
        trial->leading |= processes[PROCESS_SUSPECT] & ~cluster->down;
    }
    trial->answering = trial->leading | processes[PROCESS_RESTARTED];
}

static void ask_status(struct trial *trial, struct opinions *opinions) {
    const uint32_t failing = trial->cluster->processes[PROCESS_FAILING];
    struct availability availability;
    CHECK(trial, availability_measure(trial->cluster->topology, &availability));
    opinions->unavailable = availability.unavailable_ppm / 1e6;
    const struct outages feared =
        brute_force_outages(&trial->pieces, trial->answering, trial->leading);
    const struct outages certain =
        brute_force_outages(&trial->pieces, trial->answering | failing, trial->leading | failing);
    CHECK(trial, is_near(opinions->unavailable, feared.unserved, ONE_PPM));
    CHECK(trial, (availability.unavailable_ppm > 0) == (feared.unserved > 0));
    CHECK(trial,
          ((availability.causes & ~(uint32_t)OUTAGE_FAILING) != 0) == (certain.unserved > 0));
}

/* A member on another disk counts as missing only if no epoch can be issued to record that. */
static uint32_t missing_members(const struct trial *trial, enum henge_store_health store) {
    const uint32_t *processes = trial->cluster->processes;
    const uint32_t witnesses =
        ~(processes[PROCESS_DEAD] | processes[PROCESS_SILENT] | processes[PROCESS_OTHER_DISK]);
    const bool can_record = store == HENGE_STORE_OK && is_majority_of_electors(trial, witnesses);
    return processes[PROCESS_DEAD] | (processes[PROCESS_SUSPECT] & trial->cluster->down) |
           (can_record ? 0 : processes[PROCESS_OTHER_DISK]);
}

static void ask_advice(struct trial *trial, struct opinions *opinions) {
    const struct random_cluster *cluster = trial->cluster;
    const enum henge_store_health store =
        random_below(&trial->random, 8) == 0 ? HENGE_STORE_UNREACHABLE : HENGE_STORE_OK;
    uint32_t marks[CLUSTER_MEMBERS_MAX], needed;
    struct advice_facts facts;
    CHECK(trial, assessment_gather(cluster->topology, store, marks, &facts));
    const struct advice advice = advice_choose(&facts);
    const struct advice_step *lost = advice_find(&advice, ADVICE_DECLARE_LOST);
    opinions->lacks_quorum[HENGE_RING_CURRENT] = facts.lacks_quorum;
    opinions->lacks_quorum[HENGE_RING_NEXT] = facts.next_lacks_quorum;
    opinions->advises_abort = advice_find(&advice, ADVICE_ABORT_FOR_QUORUM) != NULL;
    opinions->advises_loss = lost != NULL;

    const struct outages outages = brute_force_outages(
        &trial->pieces, trial->answering | cluster->processes[PROCESS_FAILING], 0);
    const struct loss loss =
        brute_force_loss(&trial->pieces, missing_members(trial, store), &needed);
    CHECK(trial, facts.lacks_quorum == (outages.in_ring[HENGE_RING_CURRENT] > 0));
    CHECK(trial, facts.next_lacks_quorum ==
                     (cluster->record->change_epoch != 0 && outages.in_ring[HENGE_RING_NEXT] > 0));
    CHECK(trial, !opinions->advises_abort ||
                     (outages.in_ring[HENGE_RING_CURRENT] <= 0 && outages.only_in_next > 0));
    CHECK(trial, is_near(facts.loss.latest_writes, loss.latest_writes, EXACT));
    CHECK(trial, is_near(facts.loss.all_data, loss.all_data, EXACT));
    for (uint32_t i = 0; i < cluster->record->members_count; i++) {
        const bool is_needed = (needed >> i & 1) != 0;
        CHECK(trial, ((marks[i] & MEMBER_NEEDED) != 0) == is_needed);
        CHECK(trial, lost == NULL || group_has(&facts, lost->members, i) == is_needed);
    }
}

static void add_stopping(void *context, const struct henge_stop_member *member) {
    *(uint32_t *)context |= (uint32_t)member->is_stopping << (member->name[4] - '0');
}

/* Names one or two members, or lets the check choose a batch from all owners. */
static void ask_stop(struct trial *trial, struct opinions *opinions) {
    const struct random_cluster *cluster = trial->cluster;
    const struct topology_record *record = cluster->record;
    const char *names[] = {
        record->members[random_below(&trial->random, record->members_count)].name,
        record->members[random_below(&trial->random, record->members_count)].name};
    const bool is_batch = random_below(&trial->random, 8) == 0;
    uint32_t stopping = 0;
    const struct henge_stop_query query = {.members = names,
                                           .members_count =
                                               is_batch ? 0 : 1 + random_below(&trial->random, 2),
                                           .batch_max = is_batch ? CLUSTER_MEMBERS_MAX : 0,
                                           .on_member = add_stopping,
                                           .context = &stopping};
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    char reason[HENGE_REASON_BYTES];
    CHECK(trial, stop_check_run(cluster->topology, &cluster->roll_call, &query, &report, reason) ==
                     HENGE_OK);
    opinions->without_quorum = report.already_without_quorum;
    opinions->is_stop_refused = report.result == HENGE_STOP_NO_QUORUM;

    const uint32_t healthy = cluster->up & cluster->processes[PROCESS_RUNNING];
    const struct outages before = brute_force_outages(&trial->pieces, healthy, 0);
    const struct outages after =
        brute_force_outages(&trial->pieces, healthy & ~stopping, ~stopping);
    CHECK(trial, is_near(report.already_without_quorum, before.without_quorum, EXACT));
    CHECK(trial, is_near(report.without_quorum, after.without_quorum, EXACT));
    CHECK(trial, is_near(report.failing_over, after.other_primary, EXACT));
    CHECK(trial, opinions->is_stop_refused == (after.without_quorum > 0));
    /* A batch of one may be the candidate that the report describes because none can stop. */
    CHECK(trial, !is_batch || report.stopping < 2 ||
                     is_near(after.without_quorum, before.without_quorum, EXACT));
}

/* A local check sees all the harm that the stop would do, and a batch avoids all that it sees. */
static void ask_stop_locally(struct trial *trial) {
    const struct random_cluster *cluster = trial->cluster;
    const struct topology_record *record = cluster->record;
    const char *name = record->members[random_below(&trial->random, record->members_count)].name;
    const bool is_batch = random_below(&trial->random, 4) == 0;
    uint32_t stopping = 0;
    const struct henge_stop_query query = {.members = &name,
                                           .members_count = !is_batch,
                                           .batch_max = is_batch ? CLUSTER_MEMBERS_MAX : 0,
                                           .on_member = add_stopping,
                                           .context = &stopping,
                                           .is_local = true};
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    char reason[HENGE_REASON_BYTES];
    CHECK(trial, stop_check_run(cluster->topology, &cluster->roll_call, &query, &report, reason) ==
                     HENGE_OK);
    const uint32_t healthy = cluster->up & cluster->processes[PROCESS_RUNNING];
    const double harm = brute_force_outages(&trial->pieces, healthy & ~stopping, 0).without_quorum -
                        brute_force_outages(&trial->pieces, healthy, 0).without_quorum;
    CHECK(trial, is_near(report.without_quorum - report.already_without_quorum, harm, EXACT));
    CHECK(trial, (report.result == HENGE_STOP_NO_QUORUM) == (report.ranges > 0));
    CHECK(trial, report.stopping < 2 || report.ranges == 0);
}

static void ask_coordinator(struct trial *trial, struct opinions *opinions) {
    const struct random_cluster *cluster = trial->cluster;
    const struct coordinator_cluster peers = steering_cluster(cluster->topology);
    const enum henge_status status =
        bare_coordinator_check_change(&cluster->topology->memory, &peers);
    opinions->is_change_blocked = status == HENGE_BUSY;

    const uint32_t voting = ~cluster->down & ~cluster->processes[PROCESS_FAILING];
    const bool is_harmful = brute_force_outages(&trial->pieces, voting, 0).only_in_next > 0;
    CHECK(trial, status == (is_harmful ? HENGE_BUSY : HENGE_OK));
}

static void compare(const struct trial *trial, const struct opinions *opinions, bool is_recorded) {
    const bool lacks_current = opinions->lacks_quorum[HENGE_RING_CURRENT];
    const bool lacks_next = opinions->lacks_quorum[HENGE_RING_NEXT];
    CHECK(trial, !(lacks_current || lacks_next) || opinions->unavailable > 0);
    CHECK(trial, !(lacks_current || lacks_next) || opinions->is_stop_refused);
    if (is_recorded) {
        CHECK(trial, is_near(opinions->unavailable, opinions->without_quorum, ONE_PPM));
        CHECK(trial, (opinions->unavailable > 0) == (lacks_current || lacks_next));
        CHECK(trial, !opinions->advises_loss || lacks_current);
        CHECK(trial, lacks_current || opinions->is_change_blocked == lacks_next);
    }
}

/* Only the status looks at single links. The reporter's keys lose the other member's vote, and that
 * member's keys are out of reach for the reporter's clients. */
static void ask_status_about_link(struct trial *trial) {
    struct random_cluster *cluster = trial->cluster;
    const uint32_t from = (uint32_t)random_below(&trial->random, cluster->record->members_count);
    const uint32_t to = (uint32_t)random_below(&trial->random, cluster->record->members_count);
    const uint32_t reporter = 1u << from, peer = 1u << to;
    if (from == to || (cluster->processes[PROCESS_RUNNING] & reporter) == 0) {
        return;
    }
    struct availability availability;
    random_cluster_fail_link(cluster, from, to);
    CHECK(trial, availability_measure(cluster->topology, &availability));
    const uint32_t others =
        trial->leading & ~reporter & ((cluster->up & reporter) != 0 ? ~peer : ~0u);
    const double by_reporter =
        1 - brute_force_outages(&trial->pieces, trial->answering & ~peer, reporter).unserved;
    const double by_others =
        1 - brute_force_outages(&trial->pieces, trial->answering, others).unserved;
    CHECK(trial, is_near(availability.unavailable_ppm / 1e6, 1 - by_reporter - by_others, ONE_PPM));
}

/* How often each outcome has occurred. */
struct coverage {
    uint32_t available, unavailable, aborts, losses, allowed_stops, blocked_changes;
};

static void try_cluster(uint32_t seed, struct coverage *coverage) {
    struct trial trial = {.seed = seed, .random = random_of_seed(seed)};
    trial.cluster = random_cluster_create(&trial.random);
    pieces_cut(&trial.pieces, trial.cluster);
    for (; trial.number < STATES_PER_CLUSTER; trial.number++) {
        const bool is_recorded = trial.number % 3 == 0;
        struct opinions opinions = {.unavailable = 0};
        random_cluster_disturb(trial.cluster, &trial.random, is_recorded);
        members_classify(&trial);
        CHECK(&trial, brute_force_matches_replicas(&trial.pieces, trial.number % trial.pieces.count,
                                                   trial.answering));
        ask_status(&trial, &opinions);
        ask_advice(&trial, &opinions);
        ask_stop(&trial, &opinions);
        ask_stop_locally(&trial);
        ask_coordinator(&trial, &opinions);
        compare(&trial, &opinions, is_recorded);
        if (trial.number % 4 == 0) {
            ask_status_about_link(&trial);
        }
        coverage->available += opinions.unavailable <= 0;
        coverage->unavailable += opinions.unavailable > 0;
        coverage->aborts += opinions.advises_abort;
        coverage->losses += opinions.advises_loss;
        coverage->allowed_stops += !opinions.is_stop_refused;
        coverage->blocked_changes += opinions.is_change_blocked;
    }
    bare_coordinator_reset(&trial.cluster->topology->memory);
    random_cluster_destroy(trial.cluster);
}

Test(agreement, status_advice_stop_check_and_coordinator_agree, TIER_CI_SANITIZED_LONG) {
    const uint32_t often = CLUSTERS * STATES_PER_CLUSTER / 100;
    struct coverage coverage = {.available = 0};
    for (uint32_t seed = 1; seed <= CLUSTERS; seed++) {
        try_cluster(seed, &coverage);
    }
    cr_expect(coverage.available > often && coverage.unavailable > often &&
                  coverage.aborts > often && coverage.losses > often &&
                  coverage.allowed_stops > often && coverage.blocked_changes > often,
              "some outcome is rare: %u %u %u %u %u %u", coverage.available, coverage.unavailable,
              coverage.aborts, coverage.losses, coverage.allowed_stops, coverage.blocked_changes);
}
