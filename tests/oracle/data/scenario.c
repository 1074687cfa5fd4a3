/* tests/oracle/data/scenario.c - see scenario.h. */
#include "tests/oracle/data/scenario.h"
#include "tests/oracle/data/application.h"
#include "tests/oracle/data/directed.h"
#include "tests/oracle/data/faults.h"
#include "tests/oracle/data/liveness.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/quorum/copies.h"
#include "tests/oracle/data/quorum/losses.h"
#include "tests/oracle/data/safety.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include "tests/oracle/data/writes.h"
#include <stdlib.h>
#include <string.h>

enum { SETTLED_QUIET_MS = 4000, FINAL_QUIET_MS = 10000 };
enum { STORAGE_DELAY_MS = 600000, STORAGE_TOLERANCE_MS = 20000 }; /* the policy's defaults */
enum { DEFAULT_KEEP_MS = 60000 };

static const struct directed *directed;
static bool is_directed_quorum;
static uint32_t rounds_done, disk_kinds;

bool scenario_direct(const char *name) {
    directed = directed_find(departure_scenarios, name);
    directed = directed != NULL ? directed : directed_find(count_scenarios, name);
    is_directed_quorum = directed != NULL;
    directed = is_directed_quorum ? directed : directed_find(handoff_scenarios, name);
    return directed != NULL;
}

bool scenario_set_policy(const char *name) {
    world.parameters.has_storage_policy = strcmp(name, "storage") == 0;
    return world.parameters.has_storage_policy || strcmp(name, "cache") == 0;
}

bool scenario_set_declarers(const char *name) {
    world.parameters.has_storage_policy = true;
    world.parameters.declarers = strcmp(name, "all") == 0    ? DECLARERS_ALL
                                 : strcmp(name, "some") == 0 ? DECLARERS_SOME
                                                             : DECLARERS_NONE;
    return world.parameters.declarers != DECLARERS_NONE || strcmp(name, "none") == 0;
}

static uint32_t between(uint32_t low, uint32_t high) {
    return draw_between(DICE_SCHEDULE, low, high);
}

static bool chance(uint32_t percent) {
    return draw_chance(DICE_SCHEDULE, percent);
}

static void choose_parameters(struct parameters *chosen) {
    chosen->stores = between(3, chance(70) ? 7 : STORES_AT_ONCE_MAX);
    chosen->replicas = chance(40) ? 3 : between(1, 3);
    chosen->zones = chance(60) ? 0 : between(2, 4);
    chosen->vnodes = between(1, 4);
    chosen->token_choices = chance(90) ? 1 : 4;
    chosen->removal_delay_ms = chance(65) ? 0 : between(2000, 20000);
    chosen->dead_shown_s = chance(70) ? between(3, 15) : 120;
    chosen->fetches_max = chance(70) ? FETCHES_MAX : between(1, 4);
    chosen->settle_ms = chance(50) ? 1000 : between(100, 1000);
    chosen->keep_ms = between(500, 4000);
    chosen->copy_ms = chance(75) ? 100 : 600;
    chosen->data_dir_percent = chance(70) ? 100 : between(0, 1) * 50;
    chosen->wipe_percent = chance(70) ? 0 : 30;
    chosen->awaits_data = chance(70);
    chosen->uses_quorums = chance(35);
    chosen->is_fenced = chance(30) || chosen->uses_quorums;
    chosen->is_naive = chance(20);
    chosen->clients = chance(92) ? 0 : 1U + chance(25); /* they make a run several times slower */
    chosen->has_lone_writes = chance(50);
    if (chosen->has_storage_policy) { /* with the defaults, few faults would last long enough */
        chosen->removal_delay_ms = chance(15) ? STORAGE_DELAY_MS : between(0, 10000);
        chosen->tolerance_ms = chance(20) ? STORAGE_TOLERANCE_MS : between(0, 5000);
        chosen->stores = chance(50) ? chosen->stores : between(8, STORES_AT_ONCE_MAX);
    }
}

/* What docs/storage-engines.md asks of a quorum store. */
static void follow_quorum_rules(struct parameters *chosen) {
    chosen->uses_quorums = chosen->is_fenced = true;
    chosen->has_lone_writes = chosen->is_naive = false;
    if (!chosen->is_tuned) {
        chosen->keep_ms = chosen->settle_ms = 0;
        chosen->fetches_max = FETCHES_MAX;
    }
    if (!chosen->is_careless) {
        chosen->replicas = 3;
        chosen->stores = between(3, 8); /* replacements need names */
        chosen->awaits_data = true;
        chosen->data_dir_percent = 100;
        chosen->wipe_percent = 0;
        chosen->clients = 0;
        chosen->opens_early = chosen->declarers == DECLARERS_ALL && chance(50);
        /* A minority notices a partition before it is removed. */
        chosen->removal_delay_ms = between(15000, 25000);
        chosen->tolerance_ms = between(0, 5000);
    }
}

static void trace_parameters(const struct parameters *chosen) {
    trace(NULL, "%u members, %u replicas, %u zones, %u vnodes, ring.token_choices %u",
          chosen->stores, chosen->replicas, chosen->zones, chosen->vnodes, chosen->token_choices);
    trace(NULL, "ring.await_data %d, ring.removal_delay_ms %u, dead_shown_s %u",
          chosen->awaits_data, chosen->removal_delay_ms, chosen->dead_shown_s);
    if (chosen->has_storage_policy) {
        trace(NULL, "ring.policy storage, suspicion.tolerance_ms %u", chosen->tolerance_ms);
    }
    trace(NULL, "fetches_max %u, settle_ms %u, keep_ms %u, copies take up to %u ms",
          chosen->fetches_max, chosen->settle_ms, chosen->keep_ms, chosen->copy_ms);
    trace(NULL, "%s application, acknowledged by %s%s%s%s", chosen->is_naive ? "naive" : "careful",
          chosen->uses_quorums ? "quorums" : "all live owners",
          chosen->has_lone_writes ? " or one owner" : "",
          chosen->is_fenced ? ", fenced by fingerprints" : "",
          chosen->clients > 0 ? ", weight-0 clients" : "");
}

/* The burst gives most keys a recent write that the safety checks can miss later. */
static void settle(void) {
    world.takes_writes = true;
    for (uint32_t i = 0; i < 2 * KEYS; i++) {
        writes_submit();
    }
    safety_settled();
}

static int compare_hashes(const void *one, const void *other) {
    const uint64_t a = *(const uint64_t *)one, b = *(const uint64_t *)other;
    return (a > b) - (a < b);
}

static void choose_keys(void) {
    static uint64_t hashes[KEYS];
    for (uint32_t key = 0; key < KEYS; key++) {
        hashes[key] = draw_u64(DICE_WRITES);
    }
    qsort(hashes, KEYS, sizeof(hashes[0]), compare_hashes);
    for (uint32_t key = 0; key < KEYS; key++) {
        world.keys[key].hash = hashes[key];
    }
    world.keyspace = (struct keyspace){KEYS, world.parameters.replicas, hashes};
}

static bool form_cluster(void) {
    const uint32_t spread_ms = chance(70) ? 500 : 6000;
    choose_keys();
    for (uint32_t i = 0; i < world.parameters.stores; i++) {
        member_add(i, between(0, spread_ms));
    }
    world.takes_writes = chance(20) && !world_keeps_quorums();
    if (!liveness_converge(SETTLED_QUIET_MS)) {
        return false;
    }
    for (uint32_t i = 0; i < world.parameters.clients; i++) {
        member_add(STORES_MAX + i, between(0, 1000));
    }
    return true;
}

/* The storage policy may keep a dead owner to protect the others. It has no reason to among four or
 * more owners without zones, whose weights are equal as long as there has been no fault. */
static bool removes_one_dead_owner(void) {
    const struct parameters *parameters = &world.parameters;
    return !parameters->has_storage_policy ||
           (parameters->removal_delay_ms < STORAGE_DELAY_MS && parameters->zones == 0 &&
            parameters->stores >= 4 && rounds_done == 0);
}

/* An installed ring keeps a dead member, and a single replica leaves nothing to copy from. */
static bool survives_one_death(void) {
    struct member *victim = faults_pick_member();
    if (!chance(15) || victim == NULL || world.parameters.replicas == 1 ||
        world.installed_version > 0 || !removes_one_dead_owner()) {
        return true;
    }
    tally("faults", "death until re-replication");
    trace(victim, "FAULT power loss until the others have restored its ranges");
    member_stop(victim, STOP_POWER_LOSS, NEVER);
    const bool is_restored = liveness_rereplicate(victim);
    victim->start_ms = world.now_ms + between(0, 20000);
    return is_restored;
}

/* Shows that a sweep covers both outcomes of a death. */
static void tally_dead_owners(void) {
    member_set kept = 0, removed = 0;
    for (uint32_t i = 0; i < world.stores_used && world.installed_version == 0; i++) {
        if (world.members[i].state == MEMBER_SERVING) {
            const member_set dead = view_statuses(&world.members[i]).dead & world_roster();
            const member_set in_ring = view_ring_members(&world.members[i]);
            kept |= dead & in_ring;
            removed |= dead & ~in_ring;
        }
    }
    if (kept != 0) {
        tally("rounds that end with a dead member", "in a ring");
    }
    if (removed != 0) {
        tally("rounds that end with a dead member", "outside a ring");
    }
}

/* Tombstones are collected during a fault only if it lasts longer than keep_ms. */
static void outlast_keep(uint32_t percent) {
    if (world.parameters.keep_ms == 0 && chance(percent)) {
        world_run(between(DEFAULT_KEEP_MS, DEFAULT_KEEP_MS + 15000));
    }
}

static bool run_round(uint32_t kinds, uint64_t quiet_ms) {
    static const uint32_t longest_gap_ms[] = {300, 3000, 8000, 15000};
    outlast_keep(100);
    settle();
    if (!survives_one_death()) {
        return false;
    }
    if (world_keeps_quorums()) {
        copies_begin_round();
        losses_begin_round();
    }
    for (uint32_t count = between(1, 8); count > 0; count--) {
        faults_inject(gossip_faults, kinds);
        if (disk_kinds != 0 && chance(40)) {
            faults_inject(disk_faults, disk_kinds);
        }
        world_run(between(0, longest_gap_ms[between(0, 3)]));
        outlast_keep(15);
    }
    world_run(between(0, 15000));
    tally_dead_owners();
    if (world_keeps_quorums() && world.parameters.declarers == DECLARERS_ALL && chance(60)) {
        copies_require_readable();
    }
    faults_end();
    rounds_done++;
    return liveness_converge(quiet_ms);
}

static void run_directed(void) {
    world.parameters = (struct parameters){.stores = directed->members,
                                           .replicas = directed->replicas,
                                           .vnodes = 16, /* so each member borders on every other */
                                           .token_choices = 1,
                                           .removal_delay_ms = directed->removal_delay_ms,
                                           .dead_shown_s = 120,
                                           .fetches_max = FETCHES_MAX,
                                           .settle_ms = between(100, 1000),
                                           .keep_ms = 500,
                                           .copy_ms = 100,
                                           .data_dir_percent = 100,
                                           .awaits_data = true};
    if (is_directed_quorum) {
        (void)scenario_set_declarers("all");
        world.parameters.uses_quorums = world.parameters.is_fenced = true;
    }
    if (form_cluster()) {
        settle();
        world.takes_writes = false;
        directed->run();
        faults_end();
        (void)liveness_converge(SETTLED_QUIET_MS);
    }
    member_stop_all();
}

void scenario_run(void) {
    world.mode = &gossip_mode;
    if (directed != NULL) {
        run_directed();
        return;
    }
    choose_parameters(&world.parameters);
    if (world.parameters.declarers != NO_QUORUM_STORE) {
        follow_quorum_rules(&world.parameters);
    }
    trace_parameters(&world.parameters);
    const uint32_t kinds = faults_choose_kinds(gossip_faults);
    disk_kinds = world_keeps_quorums() ? faults_choose_kinds(disk_faults) : 0;
    /* An old disk is most dangerous a round after it was given up. */
    uint32_t rounds = world_keeps_quorums() ? between(2, 3) : 1U + chance(25);
    for (bool is_sound = form_cluster(); is_sound && rounds > 0; rounds--) {
        is_sound = run_round(kinds, rounds > 1 ? SETTLED_QUIET_MS : FINAL_QUIET_MS);
    }
    losses_end();
    member_stop_all();
}
