/* replication/tests/oracle/data/managed/scenario.c - see scenario.h. */
#include "replication/tests/oracle/data/managed/scenario.h"
#include "replication/tests/oracle/data/managed/application.h"
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/faults.h"
#include "replication/tests/oracle/data/managed/gray_check.h"
#include "replication/tests/oracle/data/managed/history.h"
#include "replication/tests/oracle/data/managed/joiners.h"
#include "replication/tests/oracle/data/managed/liveness.h"
#include "replication/tests/oracle/data/managed/mistakes.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/only.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"

static uint32_t between(uint32_t low, uint32_t high) {
    return draw_between(DICE_SCHEDULE, low, high);
}

static bool chance(uint32_t percent) {
    return draw_chance(DICE_SCHEDULE, percent);
}

void managed_choose_parameters(void) {
    struct parameters *chosen = &world.parameters;
    chosen->stores = between(3, chance(75) ? 5 : 8);
    if (!only_is_set() && chance(2)) {
        chosen->stores = between(9, STORES_AT_ONCE_MAX);
    }
    chosen->replicas = chance(70) ? 3 : between(1, chosen->stores < 5 ? chosen->stores : 5);
    chosen->zones = chance(60) ? 0 : between(2, 4);
    chosen->vnodes = between(1, 3);
    chosen->token_choices = chance(90) ? 1 : 4;
    chosen->dead_shown_s = chance(70) ? between(3, 15) : 120;
    chosen->fetches_max = chance(70) ? FETCHES_MAX : between(1, 4);
    chosen->keep_ms = between(100, 2000);
    chosen->data_dir_percent = 100;
    chosen->opens_early = chance(50);
    model.keys = MANAGED_KEYS;
    model.init_members = chance(70) ? chosen->stores : 0;
    model.out_after_ms = chance(50) ? between(1000, 10000) : UINT32_MAX;
    model.has_members_without_store = chance(20);
    model.placement =
        model.wants_partitions && chance(75) ? HENGE_PLACEMENT_PARTITIONS : HENGE_PLACEMENT_RING;
    /* The cost of a seed grows with its ranges. The highest limit lets the partitions split. */
    model.partitions_max = !model.wants_partitions                          ? 0
                           : chance(92) || !model.workload->reports_fetches ? 8U << between(0, 1)
                                                                            : 256;
    if (only_is_set()) { /* Most faults and checks need these. */
        chosen->replicas = 3;
        model.init_members = only_selects("wrong_conversion", false) ? 0 : chosen->stores;
    }
    trace(NULL, "%u members, %u replicas, %u zones, %u vnodes, ring.token_choices %u",
          chosen->stores, chosen->replicas, chosen->zones, chosen->vnodes, chosen->token_choices);
    trace(NULL, "init_members %u, out_after_ms %u, keep_ms %u, fetches_max %u%s",
          model.init_members, model.out_after_ms, chosen->keep_ms, chosen->fetches_max,
          model.has_members_without_store ? ", m1 and m4 have no store" : "");
}

/* --- What moves in a healthy cluster --- */

static void reset_counts(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        model.hosts[i].full_fetches = model.hosts[i].deletes = 0;
    }
}

/* A member that has just been removed may still be deleting its former ranges. */
static bool is_owner(const struct member *member) {
    const struct member *informant = operator_informant();
    return informant == NULL || model_roster_entry(informant, member).weight != 0;
}

/* A restarted member gets DELETE for the ranges that it does not own, where it has no keys. */
static bool has_moved_only_to(const struct member *receiver, const struct member *restarted,
                              const char *cause) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        if (member != receiver && model.hosts[i].full_fetches > 0) {
            fail(FAILURE_MOVED, "%s causes a full fetch on %s", cause, member->name);
        } else if (member != receiver && member != restarted && restarted != NULL &&
                   model.hosts[i].deletes > 0 && is_owner(member)) {
            fail(FAILURE_MOVED, "%s causes a DELETE on %s", cause, member->name);
        }
    }
    tally("checked in a healthy cluster", cause);
    return failures == 0;
}

static bool reboots(struct member *member) {
    const uint64_t deleted = world.deleted;
    uint32_t before[MANAGED_KEYS], missed[MANAGED_KEYS];
    world_run(world.parameters.keep_ms); /* for the DELETE events of earlier changes */
    reset_counts();
    trace(member, "FAULT reboot");
    member_stop(member, (enum stop)between(0, STOP_COUNT - 1), NEVER);
    world_run(1000);
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        before[key] = history_latest(key);
    }
    world_run(between(0, 8000));
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        missed[key] = history_latest(key) != before[key] ? history_latest(key) : 0;
    }
    member->start_ms = world.now_ms;
    if (!managed_converge()) {
        return false;
    }
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        if (view_is_replica(member, key) &&
            !values_descend(host_of(member)->disk[key].value, missed[key])) {
            fail(FAILURE_MISSING, "%s has not caught up on key %u", member->name, key);
        }
    }
    if (world.deleted != deleted) {
        fail(FAILURE_MOVED, "a reboot deletes keys");
    }
    return has_moved_only_to(NULL, member, "reboot");
}

static bool is_replaced(struct member *member) {
    reset_counts();
    struct member *successor = managed_faults_destroy(member, true);
    world_run(between(0, 4000));
    if (!operator_insist(HENGE_CHANGE_REPLACE, member, successor)) {
        return false;
    }
    successor->start_ms = world.now_ms;
    return managed_converge() && has_moved_only_to(successor, NULL, "replacement");
}

bool managed_survives_maintenance(void) {
    struct member *member = faults_pick_member();
    const bool is_replacement = chance(35) && world.parameters.replicas > 1 &&
                                world.stores_used < STORES_MAX && !host_of(member)->is_leaving;
    if (model.out_after_ms != UINT32_MAX || !only_selects("maintenance", chance(40))) {
        return true;
    }
    return is_replacement ? is_replaced(member) : reboots(member);
}

/* --- Forming a cluster --- */

static void add_members(void) {
    const uint32_t spread_ms = chance(80) ? 300 : 4000;
    for (uint32_t i = 0; i < world.parameters.stores; i++) {
        member_add(i, between(0, spread_ms));
    }
}

static bool await_gossip_ring(void) {
    member_set complete = 0;
    for (int i = 0; i < 200 && complete != world_roster(); i++) {
        world_run(500);
        complete = 0;
        for (uint32_t j = 0; j < world.stores_used; j++) {
            const struct member *member = &world.members[j];
            complete |= model_is_serving(member) && view_ring_size(member) == world.stores_used &&
                                view_statuses(member).active == world_roster()
                            ? set_of(j)
                            : 0;
        }
    }
    if (complete != world_roster()) {
        fail(FAILURE_MEMBERSHIP, "the members do not agree on a ring in gossip mode");
    }
    return failures == 0;
}

/* Every key starts out on its gossip-mode owners, where it must stay unless partitions move it. */
static bool converts(void) {
    if (only_selects("wrong_conversion", chance(15)) && await_gossip_ring()) {
        mistakes_convert_wrongly();
    }
    if (!await_gossip_ring()) {
        return false;
    }
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        const struct copy copy = model.workload->preload(key);
        const member_set owners = view_owners(&world.members[0], key).current;
        for (uint32_t i = 0; i < world.stores_used; i++) {
            model.hosts[i].disk[key] = set_has(owners, i) ? copy : (struct copy){0};
        }
    }
    world_run(8000); /* in which replicas notice the records */
    if (!operator_insist(HENGE_CHANGE_INIT, NULL, NULL) || !managed_converge()) {
        return false;
    }
    if (model.placement == HENGE_PLACEMENT_PARTITIONS) {
        return true;
    }
    if (world.deleted > 0) {
        fail(FAILURE_MOVED, "the conversion deletes keys");
    }
    return has_moved_only_to(NULL, NULL, "conversion");
}

/* An earlier cluster with the same names, of which one data_dir remains. */
static void form_foreign_cluster(void) {
    const uint32_t init_members = model.init_members;
    model.init_members = world.parameters.stores;
    add_members();
    for (int i = 0; i < 200 && epochs_latest() == 0; i++) {
        world_run(500);
    }
    world_run(1000);
    member_stop_all();
    disks_keep_as_foreign(&world.members[between(0, world.stores_used - 1)]);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        world.members[i].starts = 0;
    }
    store_reset();
    epochs_reset();
    model.init_members = init_members;
    trace(NULL, "that was another cluster");
}

/* --- Faults --- */

static bool run_round(uint32_t kinds, uint32_t faults_max) {
    static const uint32_t longest_gap_ms[] = {300, 1500, 4000, 10000};
    model.slow_percent = chance(25) ? 0 : between(1, 20);
    for (uint32_t count = between(1, faults_max); count > 0 && failures == 0; count--) {
        faults_inject(managed_faults, kinds);
        world_run(between(0, longest_gap_ms[between(0, 3)]));
    }
    world_run(between(0, 8000));
    managed_faults_end();
    return managed_converge();
}

static bool initializes(void) {
    add_members();
    world.takes_writes = true;
    if (model.init_members == 0) {
        return converts();
    }
    if (chance(15) && !only_is_set()) {
        world_run(between(300, 2500));
        return run_round(FAULTS_BEFORE_INIT, 3);
    }
    return managed_converge();
}

static bool has_partitions(void) {
    const struct member *informant = operator_informant();
    return informant != NULL && model_status(informant).partitions != 0;
}

/* The first attempt runs into faults or an abort, and the second must then succeed. */
static bool converts_to_partitions(void) {
    if (!operator_insist(HENGE_CHANGE_PARTITION, NULL, NULL)) {
        return false;
    }
    if (chance(25)) {
        operator_request(HENGE_CHANGE_ABORT, NULL, NULL, 0);
    }
    return run_round(FAULTS_BEFORE_INIT, 4) &&
           (has_partitions() ||
            (operator_insist(HENGE_CHANGE_PARTITION, NULL, NULL) && managed_converge()));
}

bool managed_form_cluster(void) {
    if (!initializes() || !model.wants_partitions) {
        return failures == 0;
    }
    if (model.placement == HENGE_PLACEMENT_RING && !converts_to_partitions()) {
        return false;
    }
    if (!has_partitions()) {
        fail(FAILURE_STUCK, "the topology has settled without partitions");
    }
    return failures == 0;
}

void managed_scenario_run(void) {
    world.mode = &managed_mode;
    model.workload = &managed_workload;
    managed_choose_parameters();
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        world.keys[key].hash = draw_u64(DICE_WRITES);
    }
    const uint32_t kinds = faults_choose_kinds(managed_faults);
    if (only_selects("mount_foreign_disk", chance(12))) {
        form_foreign_cluster();
    }
    if (managed_form_cluster() && (kinds == 0 || run_round(kinds, 12)) &&
        managed_survives_maintenance() && mistakes_are_survived() &&
        (!only_selects("dead_joiners", chance(20)) || managed_survives_dead_joiners()) &&
        only_selects("gray_check", chance(50))) {
        (void)gray_check();
    }
    member_stop_all();
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        operations_check(key);
    }
    store_reset();
}
