/* replication/tests/oracle/data/managed/faults.c - see faults.h. */
#include "replication/tests/oracle/data/managed/faults.h"
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/mistakes.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "replication/tests/oracle/data/managed/gray.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/tally.h"

static uint32_t roll(uint32_t limit) {
    return draw(DICE_SCHEDULE, limit);
}

/* --- The network and the store --- */

/* Favors a minority without the store, which does not learn that it has been deposed. */
static void partition(struct member *member) {
    static const char *const names[] = {"from all sides", "from one side", "from no side"};
    const uint32_t shape = roll(3) == 0 ? 1 : roll(3);
    faults_partition(member);
    const member_set far_side = world.blocked[member->index];
    const bool is_far_smaller =
        2 * set_count(far_side & world_roster()) < set_count(world_roster());
    const member_set minority = is_far_smaller ? far_side : ~far_side;
    const member_set unreachable[] = {0, roll(4) != 0 ? minority : ~minority, ~(member_set)0};
    store_faults.unreachable = unreachable[shape];
    tally("partitions with the store reachable", names[shape]);
    trace(NULL, "FAULT %s cannot reach the store",
          text_of_set(store_faults.unreachable & world_roster()).chars);
}

/* Most partitions end or are replaced before a failover. This one outlasts it. */
static void long_partition(struct member *member) {
    partition(member);
    world.network_heals_ms += 8000;
    world_run(6000 + roll(4000));
}

static void store_outage(struct member *member) {
    (void)member;
    store_faults.down_until_ms = faults_end_ms();
    tally("faults", "store outage");
    trace(NULL, "FAULT store outage until %.2f", (double)store_faults.down_until_ms / 1000);
}

static void flaky_store(struct member *member) {
    (void)member;
    store_faults.flaky_until_ms = faults_end_ms() + 10000;
    tally("faults", "flaky store");
    trace(NULL, "FAULT flaky store until %.2f", (double)store_faults.flaky_until_ms / 1000);
}

static bool may_roll_back(void) {
    uint32_t synced = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *other = &world.members[i];
        synced += model_is_serving(other) && model_status(other).is_ready &&
                  model_status(other).epoch == store_epoch();
    }
    return store_epoch() == epochs_latest() && 2 * synced > set_count(world_roster());
}

/* A coordinator misses an epoch and the restore that undoes it, too briefly to notice a pause. */
static void restore_unnoticed(struct member *stale) {
    const uint64_t epoch = epochs_latest();
    faults_isolate(stale, world.now_ms + 4000);
    stale->stalled_until_ms = world.now_ms + 1500;
    operator_request(HENGE_CHANGE_HOLD, NULL, NULL, 0);
    world_run(1200);
    if (epochs_latest() == epoch + 1 && may_roll_back() && model_is_serving(stale)) {
        tally("faults", "store restored without an outage");
        store_roll_back(1);
        operator_request_through(stale, HENGE_CHANGE_RELEASE);
    }
}

static void roll_back_store(struct member *member) {
    if (member->index < 2 && model_has_store(member) && model_is_serving(member)) {
        restore_unnoticed(member);
    } else if (may_roll_back()) {
        const bool is_wiped = roll(2) == 0;
        tally("faults", is_wiped ? "store wiped" : "store restored");
        store_roll_back(is_wiped ? UINT32_MAX : 1 + roll(6));
        store_outage(member);
    }
}

/* --- Disks --- */

static bool is_repaired(const struct member *informant, const struct member *member) {
    const struct henge_roster_member entry = model_roster_entry(informant, member);
    return member->is_retired ? entry.weight == 0 && entry.next_weight == 0
                              : host_of(member)->disk_epoch != NEVER && !entry.is_empty;
}

static bool share_a_range(const struct henge_view *view, uint32_t one, uint32_t other) {
    struct henge_ring_range range;
    struct henge_route route;
    for (int which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
        const struct henge_ring *ring = henge_view_ring(view, (enum henge_ring_which)which);
        for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
            require(henge_view_route(view, range.until, world.parameters.replicas, &route),
                    "henge_view_route");
            if (henge_route_has(&route, one) && henge_route_has(&route, other)) {
                return true;
            }
        }
    }
    return false;
}

static bool are_others_repaired(const struct member *member, bool only_co_owners) {
    const struct member *informant = operator_informant();
    const struct henge_view *view;
    bool is_safe = true;
    if (world.parameters.replicas == 1 || host_of(member)->is_foreign || informant == NULL) {
        return false;
    }
    henge_reader_begin(informant->machine.reader, &view);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *other = &world.members[i];
        is_safe &= other == member || !set_has(model.damaged, i) || is_repaired(informant, other) ||
                   (only_co_owners &&
                    !share_a_range(view, model_slot_of(view, member), model_slot_of(view, other)));
    }
    henge_reader_end(informant->machine.reader);
    return is_safe;
}

/* Damage can stay hidden until a change has given the member other co-owners. */
bool managed_faults_may_damage(const struct member *member) {
    return are_others_repaired(member, false);
}

bool managed_faults_may_lose_data(const struct member *member) {
    bool is_safe = are_others_repaired(member, true);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        is_safe &= i == member->index || model.hosts[i].hurt_keys.count == 0;
    }
    return is_safe;
}

static void wipe_disk(struct member *member) {
    if (managed_faults_may_lose_data(member)) {
        const bool keeps_data_dir = roll(4) == 0;
        tally("faults", keeps_data_dir ? "data wiped" : "data and data_dir wiped");
        trace(member, "FAULT data wiped%s", keeps_data_dir ? "" : ", with its data_dir");
        member_stop(member, STOP_CRASH, roll(2) == 0 ? world.now_ms : faults_end_ms());
        disks_wipe(member, keeps_data_dir);
        model.damaged |= set_of(member->index);
    }
}

static void mount_foreign_disk(struct member *chosen) {
    struct member *member = disks_foreign_member();
    (void)chosen;
    if (member != NULL && member_is_responsive(member)) {
        trace(member, "FAULT restart with another cluster's data_dir");
        member_stop(member, STOP_CRASH, world.now_ms + roll(3000));
        disks_mount_foreign();
    }
}

/* Too short to be detected, so that requests of the previous process are still in flight. */
static void bounce(struct member *member) {
    tally("faults", "immediate restart");
    trace(member, "FAULT immediate restart");
    member_stop(member, STOP_CRASH, world.now_ms);
}

/* --- Changes --- */

static bool may_leave(const struct member *member) {
    const uint32_t staying = set_count(operator_staying());
    return !host_of(member)->is_leaving && !host_of(member)->is_foreign && staying > 3 &&
           staying > world.parameters.replicas;
}

struct member *managed_faults_destroy(struct member *member, bool has_successor) {
    tally("faults", "member gone for good");
    trace(member, "FAULT gone for good");
    member_stop(member, STOP_POWER_LOSS, NEVER);
    disks_wipe(member, false);
    member->is_retired = host_of(member)->is_leaving = true;
    model.damaged |= set_of(member->index);
    if (!has_successor) {
        return NULL;
    }
    struct member *successor = &world.members[world.stores_used];
    member_add(world.stores_used, 0);
    successor->zone = member->zone;
    host_of(successor)->is_overruled = true; /* it inherits a weight */
    successor->start_ms = NEVER;
    return successor;
}

static bool may_destroy(const struct member *member) {
    return managed_faults_may_lose_data(member) && !host_of(member)->is_leaving;
}

static void destroy(struct member *member) {
    if (may_leave(member) && may_destroy(member)) {
        (void)managed_faults_destroy(member, false);
    }
}

static void replace(struct member *member) {
    if (world.stores_used < STORES_MAX && may_destroy(member)) {
        struct member *successor = managed_faults_destroy(member, true);
        successor->start_ms = world.now_ms + roll(6000);
        world_run(roll(4000));
        operator_request(HENGE_CHANGE_REPLACE, member, successor, 0);
    }
}

static void drain(struct member *member) {
    if (may_leave(member)) {
        tally("members", "draining");
        trace(member, "FAULT drain");
        member->should_drain = host_of(member)->is_leaving = true;
        member->poll_due_ns = 0;
    }
}

void managed_faults_take_out(struct member *member) {
    if (may_leave(member)) {
        host_of(member)->is_leaving = true;
        operator_request(roll(2) == 0 ? HENGE_CHANGE_OUT : HENGE_CHANGE_DRAIN, member, NULL, 0);
    }
}

static void change_weight(struct member *member) {
    const uint32_t weight = 1 + roll(WEIGHT_MAX);
    if (host_of(member)->is_leaving) {
        return;
    }
    if (roll(2) == 0) {
        faults_set_weight(member, weight, true);
    } else {
        operator_request(HENGE_CHANGE_WEIGHT, member, NULL, weight);
    }
}

/* Changes are short, so this one starts the change that it aborts, and often repeats it. */
static void abort_change(struct member *member) {
    const uint32_t weight = 2 + roll(2);
    if (host_of(member)->is_leaving) {
        return;
    }
    operator_request(HENGE_CHANGE_WEIGHT, member, NULL, weight);
    world_run(300 + roll(700));
    operator_request(HENGE_CHANGE_ABORT, NULL, NULL, 0);
    if (roll(2) == 0) {
        world_run(300 + roll(1000));
        operator_request(HENGE_CHANGE_WEIGHT, member, NULL, weight);
    }
}

static void abort_any(struct member *member) {
    (void)member;
    operator_request(HENGE_CHANGE_ABORT, NULL, NULL, 0);
}

static void hold(struct member *member) {
    (void)member;
    operator_request(roll(3) == 0 ? HENGE_CHANGE_RELEASE : HENGE_CHANGE_HOLD, NULL, NULL, 0);
}

static void repair(struct member *member) {
    (void)member;
    operator_repair();
}

const struct fault managed_faults[] = {
    FAULT(partition, 5, 1, 70),
    FAULT(long_partition, 3, 1, 60),
    FAULT(faults_lose_packets, 1, 1, 30),
    FAULT(faults_crash, 5, 3, 60),
    FAULT(faults_restart, 2, 3, 40),
    FAULT(faults_pause, 4, 2, 50),
    FAULT(faults_stall, 2, 2, 50),
    FAULT(faults_cold_start, 2, 1, 30),
    FAULT(store_outage, 2, 1, 40),
    FAULT(flaky_store, 3, 1, 50),
    /* The rest is not in FAULTS_BEFORE_INIT. */
    FAULT(bounce, 3, 3, 50),
    FAULT(faults_outlast_tombstones, 1, 1, 5),
    FAULT(roll_back_store, 3, 1, 25),
    FAULT(wipe_disk, 4, 3, 50),
    FAULT(mount_foreign_disk, 6, 1, 100),
    FAULT(faults_join, 3, 2, 40),
    FAULT(drain, 3, 2, 40),
    {"take_out", managed_faults_take_out, 2, 1, 30},
    FAULT(change_weight, 2, 2, 30),
    FAULT(destroy, 2, 1, 25),
    FAULT(replace, 2, 1, 30),
    FAULT(abort_change, 3, 1, 30),
    FAULT(abort_any, 2, 1, 20),
    FAULT(hold, 1, 1, 20),
    FAULT(repair, 2, 1, 30),
    FAULT(mistakes_swap_disks, 3, 1, 35),
    FAULT(mistakes_change_settings, 2, 1, 25),
    FAULT(gray_inject, 5, 2, 50),
    {NULL, NULL, 0, 0, 0},
};

void managed_faults_end(void) {
    trace(NULL, "FAULTS END");
    world.network_heals_ms = 0;
    store_faults = (struct store_faults){0};
    model.slow_percent = 0;
    gray_end_all();
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *member = &world.members[i];
        member->paused_until_ms = member->stalled_until_ms = 0;
        member->start_ms = world.now_ms + roll(2000);
    }
    world_run(2000);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (model.hosts[i].is_foreign && world.members[i].state != MEMBER_DOWN) {
            member_stop(&world.members[i], STOP_CLOSE, world.now_ms);
        }
    }
}
