/* replication/tests/unit/coordinator/test_aside.c - the rules for setting members aside, in a
 * cluster that is large enough for most members to share no range. It is too large for world.h, so
 * the tests drive the transitions directly. */
#include "base/hash.h"
#include "replication/lib/topology/coordinator/failover/liveness.h"
#include "replication/lib/topology/coordinator/gossip/blame.h"
#include <criterion/criterion.h>
#include <stdio.h>

enum { MEMBERS = 200, STEP_MS = 500 };

static struct {
    struct memory memory;
    struct topology_member roster[MEMBERS];
    struct topology_record record;
    struct watches watches;
    uint64_t now_ns;
    struct model_member {
        char name[8];
        char report[TOPOLOGY_REPORT_BYTES];
        char faults[FAULT_REPORT_BYTES];
        const char *zone;
        bool is_dead, is_failing, is_draining, has_replica;
    } members[MEMBERS];
} cluster;

static void peer_at(const void *context, size_t index, struct coordinator_peer *peer_out) {
    const struct model_member *member = (const struct model_member *)context + index;
    *peer_out = (struct coordinator_peer){.name = member->name,
                                          .report = member->report,
                                          .faults = member->faults,
                                          .zone = member->zone,
                                          .has_replica = member->has_replica,
                                          .weight = 1,
                                          .status = member->is_dead ? HENGE_DEAD : HENGE_ALIVE,
                                          .is_failing = member->is_failing,
                                          .ring_state = member->is_draining ? HENGE_RING_DRAINING
                                                                            : HENGE_RING_ACTIVE};
}

/* Commits whatever a coordinator would propose. */
static void step(void) {
    const struct coordinator_cluster view = {.record = &cluster.record,
                                             .peers_count = MEMBERS,
                                             .peer_at = peer_at,
                                             .context = cluster.members};
    struct survey survey;
    struct planned_table *planned = NULL;
    struct situation situation = {.survey = &survey,
                                  .watches = &cluster.watches,
                                  .planned = &planned,
                                  .self = "",
                                  .now_ns = cluster.now_ns += STEP_MS * NS_PER_MS};
    struct draft draft;
    cr_assert(blame_take_survey(&cluster.memory, &view, &survey));
    cr_assert(watches_update(&cluster.watches, &survey, &cluster.record, cluster.now_ns));
    cr_assert(draft_begin(&draft, &situation, &cluster.record, 0));
    liveness_update(&draft);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        cluster.roster[i] = draft.record.members[i];
    }
    cluster.record.epoch += draft_has_notes(&draft);
    draft_release(&draft);
    survey_release(&survey);
}

static void run(uint32_t duration_ms) {
    for (uint32_t i = 0; i < duration_ms / STEP_MS; i++) {
        step();
    }
}

static void begin(void) {
    memory_init(&cluster.memory, NULL);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        struct model_member *member = &cluster.members[i];
        (void)snprintf(member->name, sizeof(member->name), "m%03u", i);
        topology_report_write(&(struct topology_report){.cluster_id = 1, .run = 1, .disk_id = 1},
                              member->report);
        cluster.roster[i] = (struct topology_member){.name = member->name,
                                                     .token_name = member->name,
                                                     .zone = "",
                                                     .region = "",
                                                     .role = "",
                                                     .vnodes = 2,
                                                     .weight = 1,
                                                     .next_weight = 1,
                                                     .run = 1,
                                                     .disk_id = 1};
    }
    cluster.record = (struct topology_record){.cluster_id = 1,
                                              .epoch = 1,
                                              .replicas = 3,
                                              .members_count = MEMBERS,
                                              .members = cluster.roster};
    run(2000);
}

static void end(void) {
    watches_release(&cluster.watches, &cluster.memory);
    cr_assert(cluster.memory.held_bytes[HENGE_MEMORY_RING] == 0u);
}

TestSuite(aside, .init = begin, .fini = end);

static bool is_down(uint32_t member) {
    return cluster.roster[member].status == TOPOLOGY_DOWN;
}

static uint32_t id_of(uint32_t member) {
    return fault_peer_id(hash64_text(cluster.members[member].name));
}

static void report(uint32_t member, struct fault_report faults) {
    fault_report_write(&faults, cluster.members[member].faults);
}

static uint32_t co_owner(uint32_t member, uint32_t number) {
    return co_owners_group(&cluster.watches.co_owners, member).members[1 + number];
}

/* Picks members that share no range with each other. */
static void pick_unrelated(uint32_t count, uint32_t *members_out) {
    bool is_taken[MEMBERS] = {false};
    uint32_t picked = 0;
    for (uint32_t i = 0; i < MEMBERS && picked < count; i++) {
        if (!is_taken[i]) {
            const struct owner_group group = co_owners_group(&cluster.watches.co_owners, i);
            for (uint32_t j = 0; j < group.count; j++) {
                is_taken[group.members[j]] = true;
            }
            members_out[picked++] = i;
        }
    }
    cr_assert_eq(picked, count);
}

Test(aside, any_number_of_bad_disks_is_set_aside) {
    enum { BAD_DISKS = 30 };
    uint32_t members[BAD_DISKS];
    pick_unrelated(BAD_DISKS, members);
    for (uint32_t i = 0; i < BAD_DISKS; i++) {
        report(members[i], (struct fault_report){.flags = FAULT_STORAGE_ERROR});
        run(2000);
        for (uint32_t j = 0; j <= i; j++) {
            cr_assert(is_down(members[j]), "disk %u of %u", j + 1, i + 1);
        }
    }
}

Test(aside, the_last_primary_of_a_range_stays_up_despite_its_bad_disk) {
    const struct owner_list owners = co_owners_range(&cluster.watches.co_owners, 0, 0);
    for (uint32_t i = 0; i < owners.count; i++) {
        report(owners.indexes[i], (struct fault_report){.flags = FAULT_STORAGE_ERROR});
        run(2000);
        cr_expect_eq(is_down(owners.indexes[i]), i < 2);
    }
}

Test(aside, only_a_failed_co_owner_keeps_a_pinned_member_up) {
    uint32_t members[2];
    pick_unrelated(2, members);
    cluster.members[members[1]].is_dead = true;
    report(members[0], (struct fault_report){.flags = FAULT_VIEW_PINNED});
    run(2000);
    cr_expect(is_down(members[0]));
    cluster.members[co_owner(members[0], 0)].is_dead = true;
    run(1000);
    cr_expect_not(is_down(members[0]));
}

Test(aside, failing_health_does_not_use_up_the_wait_for_a_hung_disk) {
    for (uint32_t i = 0; i < MEMBERS; i++) {
        cluster.members[i].is_failing = true;
    }
    run(10000);
    report(0, (struct fault_report){.flags = FAULT_DISK_HUNG});
    run(STEP_MS);
    cr_expect_not(is_down(0));
    run(1000);
    cr_expect(is_down(0));
    /* It may have missed writes since its first fault. */
    cr_expect_leq(cluster.watches.all[0].blamed_ns, cluster.now_ns - 10 * NS_PER_S);
}

Test(aside, a_member_that_asks_to_be_drained_skips_its_relapse_delay) {
    cluster.members[0].is_failing = true;
    run(4000);
    cr_assert(is_down(0));
    cluster.members[0].is_draining = true;
    run(STEP_MS);
    cr_expect_not(is_down(0));
}

Test(aside, members_that_lag_independently_are_both_set_aside) {
    uint32_t members[4];
    pick_unrelated(4, members);
    for (uint32_t i = 2; i < 4; i++) {
        report(members[i], (struct fault_report){.flags = FAULT_LAGGING,
                                                 .peers_count = 2,
                                                 .peers = {id_of(members[0]), id_of(members[1])}});
    }
    run(2000);
    cr_expect(is_down(members[0]) && is_down(members[1]));
}

static bool is_marked_for_silence(uint32_t member, const uint32_t reporters[2]) {
    report(reporters[0], (struct fault_report){.silent_peer = id_of(member)});
    report(reporters[1], (struct fault_report){.silent_peer = id_of(member)});
    run(1000);
    const bool is_marked = is_down(member);
    report(reporters[0], (struct fault_report){0});
    report(reporters[1], (struct fault_report){0});
    run(1000);
    return is_marked;
}

Test(aside, a_wrong_mark_delays_fast_failover_only_for_co_owners) {
    uint32_t members[4];
    pick_unrelated(4, members);
    cr_assert(is_marked_for_silence(members[0], &members[2]));
    cr_expect_not(is_marked_for_silence(co_owner(members[0], 0), &members[2]));
    cr_expect(is_marked_for_silence(members[1], &members[2]));
}

/* --- Zones. Member i is in zone i % 3. --- */

enum { ZONES = 3, CUT_LINKS = 8 };

/* Members 0 and 3 serve clients, and so have noticed more of the partition than the others. */
static void cut_first_zones(bool has_replicas) {
    for (uint32_t i = 0; i < MEMBERS; i++) {
        cluster.members[i].zone = (const char *[]){"a", "b", "c"}[i % ZONES];
        cluster.members[i].has_replica = has_replicas;
    }
    for (uint32_t i = 0; i < CUT_LINKS; i++) {
        struct fault_report faults = {.peers_count = i < 2 ? FAULT_PEERS_MAX : 1};
        for (uint32_t j = 0; j < faults.peers_count; j++) {
            faults.peers[j] = id_of(ZONES * (i + j) + 1);
        }
        report(ZONES * i, faults);
    }
}

Test(aside, no_member_is_blamed_for_a_partition_that_relays_bridge) {
    const uint64_t epoch = cluster.record.epoch;
    cut_first_zones(true);
    run(10000);
    cr_assert_eq(cluster.record.epoch, epoch);

    /* A member that the third zone cannot reach either has a fault of its own. */
    for (uint32_t i = 0; i < 2; i++) {
        report(ZONES * i + 2, (struct fault_report){.peers_count = 1, .peers = {id_of(1)}});
    }
    run(10000);
    cr_assert(is_down(1) && cluster.record.epoch == epoch + 1);
}

Test(aside, a_partition_is_not_bridged_without_relays) {
    cut_first_zones(false);
    run(10000);
    cr_assert(is_down(0));
}

Test(aside, a_partition_is_not_bridged_if_the_third_zone_is_cut_too) {
    cut_first_zones(true);
    for (uint32_t i = CUT_LINKS; i < 2 * CUT_LINKS; i++) {
        report(ZONES * i, (struct fault_report){.peers_count = 1, .peers = {id_of(ZONES * i + 2)}});
    }
    run(10000);
    cr_assert(is_down(0));
}
