/* replication/tests/oracle/data/replica/scenario.c - see scenario.h.
 *
 * With --replica, members run on a model storage that does the worst that henge/storage.h allows.
 * Its calls are slow, complete out of order, fail and hang, and it loses unsynced writes. Its disks
 * fill up, values and versions get flipped bits, and ranges become unreadable, but never in two
 * copies of one key. Some writes fail after reaching a single owner. Lists overflow, engines drop
 * the floor, clocks are set back by up to a year, and the whole cluster loses power. All faults of
 * --managed occur too. A seed passes if:
 *
 * - each key's history is linearizable, each outcome is true, and every value that a client has
 *   seen is on the disks of a quorum;
 * - in the seeds that use expiry, where one wall clock is far off or all jump by seconds, no key
 *   expires before clocks.h allows it or returns afterwards, unread keys are reclaimed, versions
 *   increase, and conditional writes find the value that they expect;
 * - every record that some owner lacks is listed or in the gap, and not below a stored floor, as
 *   the rules of recovery require;
 * - the cluster recovers once the faults stop, all lists drain and all gaps close without a repair,
 *   one repair pass makes the owners identical, and all tombstones are collected;
 * - every damaged copy is restored without an operator;
 * - all of that holds if one disk is rolled back while the others keep running (rollbacks.h);
 * - no member exceeds memory_bytes_max or keeps its memory when idle, and a shard returns
 *   HENGE_FULL only while it has an operation in flight;
 * - a second after a failover, reads of settled keys need neither a write nor another owner's
 *   storage;
 * - no operation fails during a graceful restart or a planned change;
 * - while a gray failure persists, such as a hung storage, a hung shard or a blocked link, the
 *   healthy members take turns to write every key that has a healthy majority, and none of them is
 *   marked down;
 * - every key is available through every member while any links are cut, provided that one member
 *   reaches all others;
 * - keys with a healthy majority stay available while a firewall drops one member's datagrams or
 *   new connections, in any combination of directions.
 *
 * The last five are checked in some of the seeds.
 *
 * Each seed draws its size: 3 to 12 members, up to 16 shards, 2,048 keys and 256 KiB values, and
 * the clients' timeouts. Large sizes are rare, because they are slow to simulate. A quarter of the
 * seeds also limit the speed of links and disks, measure the capacity that remains, and inject
 * their faults under an open-loop load. Their clients may mix timeouts, retry, cancel operations
 * and set delay_ms_max. The load never lets up, so the cluster has to settle under it, and must
 * then complete at least 70% of the offered operations, or of its capacity if that is less. In a
 * third of them, it must also go on collecting tombstones (garbage.h). Only an overload may leave
 * copies behind (behind.h).
 * Timeouts are at least four times the latency at full capacity. With shorter ones, an overloaded
 * cluster of slow disks may be unable to recover its keys after a failover until the load drops.
 *
 * `--only load` selects seeds at 10% to 200% of the capacity, and `--only overload` those at 125%
 * to 500%, with large values and the least memory that henge allows. --leases adds reads on every
 * member that considers itself a key's primary. Each clock then runs 10% fast or slow, and each
 * process has its own lease duration, which may be 0. */
#include "replication/tests/oracle/data/replica/scenario.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/faults.h"
#include "replication/tests/oracle/data/managed/gray_check.h"
#include "replication/tests/oracle/data/managed/joiners.h"
#include "replication/tests/oracle/data/managed/liveness.h"
#include "replication/tests/oracle/data/managed/mistakes.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/managed/scenario.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/only.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/behind.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/clocks.h"
#include "replication/tests/oracle/data/replica/damage.h"
#include "replication/tests/oracle/data/replica/expiry.h"
#include "replication/tests/oracle/data/replica/faults.h"
#include "replication/tests/oracle/data/replica/garbage.h"
#include "replication/tests/oracle/data/replica/leases.h"
#include "replication/tests/oracle/data/replica/load.h"
#include "replication/tests/oracle/data/replica/rebuilds.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/replica/restores.h"
#include "replication/tests/oracle/data/replica/rollbacks.h"
#include "replication/tests/oracle/data/replica/scans.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include "replication/tests/oracle/data/replica/slowness.h"
#include "replication/tests/oracle/data/replica/storage.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"

enum { PATIENCE_MS = 60000, CHECK_MS = 250, REPAIRS_MAX = 3, SKEW_MS_MAX = 8000 };

static const struct directed *directed;
static bool has_leases, has_damage;

static uint32_t roll(uint32_t limit) {
    return draw(DICE_SCHEDULE, limit);
}

bool replica_scenario_direct(const char *name) {
    directed = directed_find(lease_scenarios, name);
    has_leases |= directed != NULL;
    directed = directed != NULL ? directed : directed_find(directed_scenarios, name);
    directed = directed != NULL ? directed : directed_find(list_scenarios, name);
    directed = directed != NULL ? directed : directed_find(page_scenarios, name);
    directed = directed != NULL ? directed : directed_find(rebuild_scenarios, name);
    directed = directed != NULL ? directed : directed_find(expiry_scenarios, name);
    return directed != NULL;
}

void replica_scenario_use_leases(void) {
    has_leases = true;
}

void replica_scenario_use_damage(void) {
    has_damage = true;
}

void replica_scenario_use_postponement(void) {
    replica_settings.postpones = true;
}

static enum shape_load choose_load(void) {
    const uint32_t kind = roll(16);
    return only_selects("overload", kind == 0) ? SHAPE_OVERLOADED
           : only_selects("load", kind < 4)    ? SHAPE_LOADED
                                               : SHAPE_LIGHT;
}

static void choose_settings(void) {
    struct replica_settings *chosen = &replica_settings;
    managed_choose_parameters();
    /* The checks of load and damage inspect the members, which must therefore run this version. */
    const bool is_plain = directed != NULL || older_is_loaded();
    const enum shape_load load = is_plain ? SHAPE_LIGHT : choose_load();
    shape_choose(directed != NULL || (only_is_set() && load == SHAPE_LIGHT), load);
    chosen->tombstone_age_s = 1 + roll(5);
    if (world.seed % 5 == 2) {
        tally("shapes", "default tombstone age");
        chosen->tombstone_age_s = 0;
    }
    /* Only a periodic pass finds the damage that no client reads. */
    has_damage |= !is_plain && (only_is_set() ? only_selects("rebuild", false) : roll(3) == 0);
    if (has_damage && world.parameters.replicas == 1) {
        trace(NULL, "3 replicas instead, because some will be damaged");
        world.parameters.replicas = 3;
    }
    if (directed == NULL && load == SHAPE_LIGHT) { /* damage would spread within a group */
        /* Groups need the wrapped hash, which a shared library does not call. */
        shape_choose_scans(!has_damage && !older_is_loaded());
    }
    chosen->repair_interval_s = has_damage || roll(8) == 0 ? 5 + roll(20) : UINT32_MAX;
    chosen->stream_bytes_per_s =
        roll(5) == 0 ? 50000 * model.keys / MANAGED_KEYS + shape_data_bytes() / 4 : 0;
    if (directed != NULL) {
        world.parameters.stores = model.init_members = directed->members;
        world.parameters.replicas = directed->replicas;
        model.out_after_ms = chosen->repair_interval_s = UINT32_MAX;
        model.has_members_without_store = false;
        world.parameters.zones = 0;
        world.parameters.keep_ms = 200;
        world.parameters.fetches_max = 256; /* so the key's range is among the first */
        chosen->tombstone_age_s = directed->tombstone_age_s;
        chosen->stream_bytes_per_s = 0;
    }
    expiry_choose(directed, !is_plain && load == SHAPE_LIGHT);
    if (has_leases) {
        leases_enable(directed != NULL);
    }
    for (uint32_t i = 0, is_skewed = directed == NULL && roll(4) == 0 && !clocks_have_outlier();
         i < STORES_MAX && is_skewed; i++) {
        world.members[i].machine.clock_error_ms = roll(SKEW_MS_MAX);
    }
    for (uint32_t i = 0, percent = older_is_loaded() ? 25U << roll(3) : 0;
         i < STORES_MAX && percent > 0; i++) {
        world.members[i].wants_older = roll(100) < percent;
    }
    trace(NULL, "tombstone_age_s %u, repair_interval_s %u, stream_bytes_per_s %u",
          chosen->tombstone_age_s, chosen->repair_interval_s, (uint32_t)chosen->stream_bytes_per_s);
}

static bool await(bool (*condition)(void), uint32_t limit_ms) {
    for (uint32_t ms = 0; ms < limit_ms && failures == 0 && !condition(); ms += CHECK_MS) {
        world_run(CHECK_MS);
    }
    return condition();
}

/* --- Faults --- */

static bool is_any_stopping(void) {
    bool is_stopping = false;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        is_stopping |= member->is_open && process_of(member)->restart_delay_ms != NEVER;
    }
    return is_stopping;
}

static bool are_all_running(void) {
    return !is_any_stopping();
}

static void await_graceful_stops(void) {
    if (!await(are_all_running, PATIENCE_MS)) {
        fail(FAILURE_STUCK, "a graceful stop does not end");
    }
}

static bool converges(void) {
    await_graceful_stops();
    return managed_converge();
}

static bool heals(void) {
    if (!await(damage_is_restored, 3 * PATIENCE_MS) && failures == 0) {
        fail(FAILURE_STUCK, "a damaged copy is never restored");
    }
    return failures == 0;
}

/* Injects overlapping faults of these kinds of managed_faults and replica_faults, and ends them. */
static void run_faults(const uint32_t kinds[2], uint32_t count) {
    static const uint32_t longest_gap_ms[] = {300, 1500, 4000, 8000};
    if (has_damage) {
        (only_selects("rebuild", roll(3) == 0) ? rebuilds_inject : damage_inject)();
    }
    storage_slow_percent = roll(3) == 0 ? 0 : 1 + roll(15);
    world.slow_streams_percent = roll(3) == 0 ? 0 : 1 + roll(10);
    for (; count > 0 && failures == 0; count--) {
        const bool is_own = (roll(5) < 2 || kinds[0] == 0) && kinds[1] != 0;
        faults_inject(is_own ? replica_faults : managed_faults, kinds[is_own]);
        struct member *member = older_is_loaded() && roll(2) == 0 ? faults_pick_member() : NULL;
        if (member != NULL) {
            replica_faults_change_release(member);
        }
        for (uint32_t i = has_damage ? roll(4) : 0; i > 0; i--) {
            damage_inject();
            world_run(roll(300));
        }
        world_run(roll(longest_gap_ms[roll(4)]));
    }
    world_run(roll(6000));
    replica_faults_end();
}

static bool survives_faults(void) {
    const uint32_t kinds[] = {faults_choose_kinds(managed_faults),
                              faults_choose_kinds(replica_faults)};
    const bool has_faults = (kinds[0] | kinds[1]) != 0;
    if (!has_faults && !only_selects("rebuild", false)) {
        return true;
    }
    run_faults(kinds, has_faults ? 1 + roll(12) : 0);
    return converges() && heals();
}

/* Simulating a load is expensive, so such a seed has few faults and no other trials. */
static bool survives_faults_under_load(void) {
    uint32_t kinds[] = {faults_choose_kinds(managed_faults), faults_choose_kinds(replica_faults)};
    if ((kinds[0] | kinds[1]) == 0) {
        kinds[0] = kinds[1] = UINT32_MAX;
    }
    load_raise();
    const bool is_repeated = roll(shape.load_percent > 100 ? 8 : 2) == 0;
    for (uint32_t rounds = 1 + is_repeated; rounds > 0 && failures == 0; rounds--) {
        run_faults(kinds, 1 + roll(2));
        await_graceful_stops();
        managed_settle_unless(slowness_rotates, behind_is_due_to_overload);
        load_check_throughput();
    }
    if (world.seed % 3 == 0 && replica_settings.tombstone_age_s != 0) {
        garbage_check_under_load();
    }
    /* Any single operation may be rejected under load, so the keys are checked afterwards. */
    load_stop();
    return failures == 0 && converges() && heals();
}

/* --- Planned work in a healthy cluster --- */

static bool is_idle(void) {
    return clients_in_flight() == 0;
}

static bool may_restart(const struct member *member) {
    member_set coordinators = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        coordinators |= model_has_store(&world.members[i]) ? set_of(i) : 0;
    }
    return world.parameters.replicas >= 3 &&
           (coordinators & operator_staying() & ~set_of(member->index)) != 0;
}

static void do_planned_work(struct member *member) {
    const uint32_t kind = roll(6), staying = set_count(operator_staying());
    const bool is_staying = !host_of(member)->is_leaving;
    if (kind < 3 && may_restart(member)) {
        const bool is_delayed = roll(2) != 0;
        const uint32_t delay_ms = roll(3000);
        process_stop(member, is_delayed ? delay_ms : 0);
    } else if (kind == 3 && is_staying && staying > 3 && staying > world.parameters.replicas) {
        trace(member, "FAULT drain");
        member->should_drain = host_of(member)->is_leaving = true;
        member->poll_due_ns = 0;
    } else if (kind == 4 && is_staying) {
        faults_set_weight(member, member->weight % WEIGHT_MAX + 1, true);
        world_run(1500);
    } else {
        faults_join(member);
    }
}

static bool does_planned_work(void) {
    trace(NULL, "no operation may fail from now on");
    tally("checked in a healthy cluster", "planned work");
    clients_expect_success = true;
    for (uint32_t count = 1 + roll(2); count > 0 && failures == 0; count--) {
        do_planned_work(faults_pick_member());
        (void)converges();
    }
    clients_expect_success = false;
    (void)await(clients_have_succeeded, PATIENCE_MS); /* before the next fault */
    return failures == 0;
}

/* --- Repair and tombstones --- */

static bool is_repaired(void) {
    uint64_t pending = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        pending += world.members[i].is_open ? process_stats(&world.members[i]).repairs_pending : 0;
    }
    return pending == 0;
}

static void repair_all(void) {
    trace(NULL, "OPERATOR requests a repair of all members");
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (world.members[i].is_open) {
            (void)process_enter(&world.members[i], 0);
            henge_replica_repair(process_of(&world.members[i])->replica);
        }
    }
    if (!await(is_repaired, PATIENCE_MS)) {
        fail(FAILURE_STUCK, "a repair pass does not end");
    }
}

static uint64_t count_skipped_comparisons(void) {
    uint64_t count = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        count += world.members[i].is_open ? process_stats(&world.members[i]).repair_failures : 0;
    }
    return count;
}

/* A pass skips an owner that is not up, and a slow storage call can still get its member marked
 * down after the faults have ended. In a stable topology, one pass must be enough. */
static void repair_with_all_owners(void) {
    for (uint32_t i = 0; i < REPAIRS_MAX && failures == 0; i++) {
        managed_settle();
        const uint64_t epoch = epochs_latest(), skipped = count_skipped_comparisons();
        repair_all();
        if (epochs_latest() == epoch || count_skipped_comparisons() == skipped) {
            return;
        }
    }
}

/* A tombstone may have been collected on some owners only. */
static void check_identical(uint32_t key) {
    const member_set owners = view_owners(operator_informant(), key).current;
    struct copy newest = {0};
    for (uint32_t i = 0; i < world.stores_used; i++) {
        copy_merge(&newest, set_has(owners, i) ? model.hosts[i].disk[key] : newest);
    }
    for (uint32_t i = 0; i < world.stores_used; i++) {
        /* A slow sync may still be running after the faults have stopped. */
        for (uint32_t ms = 0; ms < PATIENCE_MS && set_has(owners, i) && newest.value != 0 &&
                              copy_is_newer(newest, model.hosts[i].disk[key]) &&
                              storage_is_dirty(&world.members[i], key);
             ms += CHECK_MS) {
            world_run(CHECK_MS);
        }
        const struct copy own = model.hosts[i].disk[key];
        if (set_has(owners, i) && copy_is_newer(newest, own) && (newest.value | own.value) != 0) {
            fail(FAILURE_MISSING, "%s has value %u of key %u after a repair, instead of %u",
                 world.members[i].name, own.value, key, newest.value);
        }
    }
}

static uint32_t key_with_tombstone(void) {
    for (uint32_t i = 0; i < world.stores_used * model.keys; i++) {
        const struct copy copy = model.hosts[i / model.keys].disk[i % model.keys];
        if (!world.members[i / model.keys].is_retired && copy.counter != 0 && copy.value == 0) {
            return i % model.keys;
        }
    }
    return model.keys;
}

static bool has_no_tombstones(void) {
    return key_with_tombstone() == model.keys;
}

/* A shard keeps some blocks and batches for reuse. */
static bool is_memory_released(void) {
    bool is_released = true;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        is_released &= !member->is_open || process_stats(member).memory_bytes <=
                                               process_shards(member) * shape.memory_bytes_max / 4;
    }
    return is_released;
}

/* The checks inspect the members, which must therefore run this version. A member whose clock is
 * behind would wait that much longer to collect a tombstone. */
static void restart_outdated_members(void) {
    for (uint32_t i = 0; i < STORES_MAX && failures == 0; i++) {
        struct member *member = &world.members[i];
        member->wants_older = false;
        if (member->is_open && (member->is_older || member->machine.clock_error_ms < 0)) {
            trace(member, "restarts with this release and the right time");
            member->machine.clock_error_ms = 0;
            member_stop(member, STOP_CRASH, world.now_ms);
            managed_settle();
        }
    }
}

static void check_quiescence(void) {
    clocks_correct();
    restart_outdated_members();
    world.takes_writes = false;
    (void)await(is_idle, PATIENCE_MS);
    if (!await(is_memory_released, PATIENCE_MS) && failures == 0) {
        fail(FAILURE_MEMORY, "an idle member keeps its memory");
    }
    recovery_check_done();
    if (!expiry_is_reclaimed()) {
        /* A wrong clock can delay the sweep by a minute. */
        if (!await(expiry_is_reclaimed, 2 * PATIENCE_MS) && failures == 0) {
            fail(FAILURE_SURPLUS, "an expired key that nobody reads is never deleted");
        }
        recovery_check_done();
    }
    scans_check_all();
    repair_with_all_owners();
    for (uint32_t key = 0; key < model.keys && failures == 0; key++) {
        check_identical(key);
    }
    /* A tombstone that its primary has already forgotten takes a repair to be collected. One that
     * cannot be collected early, as on an idle shard whose clock is behind, stays for an hour. */
    const uint32_t age_s = replica_settings.tombstone_age_s;
    const uint32_t limit_ms = (age_s != 0 ? age_s : 3600) * 1200 + 1000 + SKEW_MS_MAX / REPAIRS_MAX;
    for (uint32_t i = 0; i < REPAIRS_MAX && !await(has_no_tombstones, limit_ms); i++) {
        repair_all();
    }
    if (failures == 0 && !has_no_tombstones()) {
        fail(FAILURE_SURPLUS, "the tombstone of key %u is never collected", key_with_tombstone());
    }
    for (uint32_t key = 0; key < model.keys && failures == 0; key++) {
        (void)clients_submit(faults_pick_member(), 0, key, ACTION_GET, 0);
    }
    (void)await(is_idle, PATIENCE_MS);
}

static void check_failover(void) {
    struct member *victim = faults_pick_member();
    recovery_check_done();
    if (failures == 0 && may_restart(victim)) {
        recovery_check_failover(victim);
    }
}

static bool survives_firewall(void) {
    struct firewall firewall = {.rules = 1 + roll(ALL_RULES)};
    firewall.resets_streams = roll(2) == 0;
    firewall.second_fault =
        roll(4) == 0 ? SECOND_OTHER_RESTARTS : (enum second_fault)roll(SECOND_KINDS);
    return gray_check_firewall(&firewall);
}

/* A light load would leave most of many keys absent. */
static void fill(void) {
    for (uint32_t key = MANAGED_KEYS; key < model.keys; key++) {
        (void)clients_submit(faults_pick_member(), 0, key, ACTION_PUT, 0);
    }
    if (model.keys > MANAGED_KEYS) {
        world_run(1000);
    }
}

static bool survives_random_schedule(void) {
    fill();
    if (shape.load_percent > 0) {
        return survives_faults_under_load();
    }
    if (!survives_faults()) {
        return false;
    }
    restart_outdated_members();
    const uint32_t kind = roll(20);
    return (!only_selects("planned_work", kind < 7) || does_planned_work()) &&
           (!only_selects("maintenance", kind >= 7 && kind < 9) ||
            managed_survives_maintenance()) &&
           (!(only_is_set() || (kind >= 9 && kind < 14)) || mistakes_are_survived()) &&
           (!only_selects("dead_joiners", kind == 14) || managed_survives_dead_joiners()) &&
           (!only_selects("gray_check", kind >= 15) || gray_check()) &&
           (!only_selects("firewall_check", roll(6) == 0) || survives_firewall()) &&
           (!only_selects("split_check", roll(6) == 0) || gray_check_split()) &&
           (!only_selects("lost_writes", roll(3) == 0) || world.parameters.replicas == 1 ||
            rollbacks_are_survived());
}

static bool survives_directed_schedule(void) {
    world.takes_writes = false;
    (void)await(is_idle, PATIENCE_MS);
    stage_play(directed->run);
    replica_faults_end();
    return converges() && heals();
}

void replica_scenario_run(void) {
    world.mode = &replica_mode;
    model.workload = &replica_workload;
    choose_settings();
    if (restores_are_selected()) {
        restores_choose();
        if (managed_form_cluster()) {
            restores_run();
        }
    } else if (managed_form_cluster() &&
               (directed != NULL ? survives_directed_schedule() : survives_random_schedule())) {
        check_quiescence();
        if (directed == NULL && only_selects("failover_check", roll(3) == 0)) {
            check_failover();
        }
    }
    for (uint32_t id = 0; operations_at(id) != NULL; id++) {
        operations_at(id)->must_succeed = false;
    }
    member_stop_all();
    for (uint32_t key = 0; key < model.keys && !restores_are_selected(); key++) {
        operations_check(key);
    }
    store_reset();
}
