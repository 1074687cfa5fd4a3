/* replication/tests/oracle/data/managed/mistakes.c - see mistakes.h. */
#include "replication/tests/oracle/data/managed/mistakes.h"
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/faults.h"
#include "replication/tests/oracle/data/managed/liveness.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/only.h"
#include "tests/oracle/data/tally.h"

enum { CRASHES = 40, PATIENCE_MS = 60000, CHECKPOINT_MS = 3000 };

static uint32_t roll(uint32_t limit) {
    return draw(DICE_SCHEDULE, limit);
}

static void crash(struct member *member, uint64_t start_ms) {
    if (member->state != MEMBER_DOWN) {
        member_stop(member, STOP_CRASH, start_ms);
    }
    member->start_ms = start_ms;
}

static void await_open(const struct member *member) {
    for (uint32_t ms = 0; ms < PATIENCE_MS && !member->is_open && !member->is_retired;
         ms += TICK_MS) {
        world_run(TICK_MS);
    }
}

/* --- Swapped disks --- */

void mistakes_swap_disks(struct member *member) {
    if (!managed_faults_may_lose_data(member) || host_of(member)->has_lost_data ||
        member->should_drain || disks_foreign_member() == member) {
        return;
    }
    tally("faults", "swapped disks");
    model.damaged |= set_of(member->index);
    /* Without a refill, the original disk can return. */
    host_of(member)->delays_refill_ms = roll(3) != 0 ? world.now_ms + 20000 : 0;
    /* The member may join meanwhile, and then share ranges with one that has lost its disk. */
    for (uint32_t count = 2 + roll(4);
         count > 0 && !member->is_retired && managed_faults_may_lose_data(member); count--) {
        trace(member, "FAULT restart on the other disk");
        crash(member, world.now_ms + roll(1500));
        disks_swap(member);
        await_open(member);
        world_run_ticks(roll(4));
        member->stalled_until_ms = roll(3) == 0 ? world.now_ms + roll(2000) : 0;
        world_run(roll(3500));
    }
    disks_discard_spare();
}

/* --- Settings --- */

static void misconfigure(struct member *member, uint64_t until_ms, bool changes_salt) {
    member->misconfigured_until_ms = until_ms;
    /* A disk without a record has nothing to lose, and the model has no second cluster for it. */
    member->has_other_salt = changes_salt && host_of(member)->disk_epoch != NEVER &&
                             disks_foreign_member() != member && !host_of(member)->is_foreign;
    crash(member, world.now_ms + roll(1000));
}

void mistakes_change_settings(struct member *chosen) {
    const bool changes_salt = roll(3) != 0, affects_all = roll(2) == 0;
    const uint64_t until_ms = world.now_ms + 3000 + roll(5000);
    tally("faults", changes_salt ? "another ring salt" : "other vnodes and replicas");
    trace(chosen, "FAULT restart of %s with other %s", affects_all ? "all" : "one",
          changes_salt ? "settings and another salt" : "settings");
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *member = &world.members[i];
        if (member == chosen || (affects_all && member->state == MEMBER_SERVING)) {
            misconfigure(member, until_ms, changes_salt);
        }
    }
    world_run(until_ms - world.now_ms);
}

void mistakes_convert_wrongly(void) {
    struct member *member = &world.members[0];
    tally("faults", "conversion with other replicas");
    trace(member, "FAULT conversion with other settings");
    misconfigure(member, NEVER, false);
    await_open(member);
    for (int attempt = 0; attempt < 4; attempt++) {
        world_run(2500);
        operator_request_through(member, HENGE_CHANGE_INIT);
    }
    world_run(5000);
    if (epochs_latest() != 0) {
        fail(FAILURE_MOVED, "the cluster was converted with the wrong number of replicas");
    }
    misconfigure(member, 0, false);
}

/* --- Rollbacks --- */

static struct member *pick_owner(const struct member *except) {
    const uint32_t first = roll(world.stores_used);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *member = &world.members[(first + i) % world.stores_used];
        if (member != except && model_is_serving(member) && !host_of(member)->is_leaving) {
            return member;
        }
    }
    return NULL;
}

static bool is_later(const struct member *member, uint64_t epoch, bool is_degraded) {
    const struct henge_topology_status status = model_status(member);
    return status.epoch > epoch && (status.down > 0 || !is_degraded);
}

/* Returns whether the member has adopted an epoch after `epoch`, and the others know that. Only an
 * epoch in which an owner is down is followed by a checkpoint. */
static bool has_moved_on(const struct member *member, uint64_t epoch, bool is_degraded) {
    for (uint32_t ms = 0; ms < PATIENCE_MS / 4 && !is_later(member, epoch, is_degraded);
         ms += 500) {
        world_run(500);
    }
    const bool was_later = is_later(member, epoch, is_degraded);
    world_run(CHECKPOINT_MS + roll(2000));
    return was_later;
}

/* While an owner is down, the store alone must be enough to detect the rollback. Otherwise a
 * coordinator has to survive it. */
static bool survives_rollback(struct member *member) {
    const bool is_degraded = roll(4) != 0, is_cold = is_degraded && roll(2) == 0;
    const uint64_t epoch = model_status(member).epoch;
    uint64_t disk_id = model_status(member).disk_id;
    disks_snapshot(member);
    if (is_degraded) {
        crash(pick_owner(member), NEVER);
    } else {
        (void)operator_insist(HENGE_CHANGE_HOLD, NULL, NULL);
    }
    if (has_moved_on(member, epoch, is_degraded) &&
        (is_degraded || !model.has_members_without_store)) {
        tally("faults", is_cold ? "disk rolled back in a cold start" : "disk rolled back");
        trace(member, "FAULT disk rolled back%s", is_cold ? " in a cold start" : "");
        for (uint32_t i = 0; i < world.stores_used && is_cold; i++) {
            crash(&world.members[i], world.now_ms + roll(3000));
        }
        crash(member, world.now_ms + (uint64_t)roll(2) * roll(3000));
        disks_roll_back(member);
        await_open(member);
        world_run_ticks(roll(4));
        member->stalled_until_ms = roll(2) == 0 ? world.now_ms + roll(2000) : 0;
        world_run(2000 + roll(3000));
    } else {
        disk_id = 0;
    }
    disks_discard_spare();
    managed_faults_end();
    if (managed_converge() && model_status(member).disk_id == disk_id) {
        fail(FAILURE_FENCING, "%s is trusted after a rollback", member->name);
    }
    return failures == 0;
}

/* --- Crash loops --- */

/* An epoch names the first run, and no run lives long enough to learn that. */
static void crash_repeatedly(struct member *member) {
    const uint64_t disk_id = model_status(member).disk_id;
    const bool opens_early = world.parameters.opens_early;
    tally("faults", "crash loop");
    trace(member, "FAULT crash loop");
    world.parameters.opens_early = true;
    for (int i = 0; i < CRASHES; i++) {
        crash(member, world.now_ms);
        member->stalled_until_ms = NEVER;
        await_open(member);
        world_run(i == 0 ? 2000 : 0);
    }
    world.parameters.opens_early = opens_early;
    crash(member, world.now_ms);
    if (managed_converge() && model_status(member).disk_id != disk_id) {
        fail(FAILURE_MOVED, "a crash loop makes %s discard its disk", member->name);
    }
}

bool mistakes_are_survived(void) {
    const uint32_t kind = roll(20);
    struct member *member = pick_owner(NULL);
    if (only_selects("crash_loop", kind == 0)) {
        crash_repeatedly(member);
    } else if (only_selects("rollback", kind <= 6) && managed_faults_may_lose_data(member)) {
        return survives_rollback(member);
    }
    return failures == 0;
}
