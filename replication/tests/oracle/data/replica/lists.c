/* replication/tests/oracle/data/replica/lists.c - directed scenarios for the rules of
 * replication/tests/model/recovery/README.md. CMakeLists.txt names the mutants that each one
 * catches. */
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include "replication/tests/oracle/data/replica/walk.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { CHECKPOINTS_MS = 5000 }; /* in which the floor passes a write */

static void crash(struct member *member) {
    trace(member, "FAULT crash");
    member_stop(member, STOP_CRASH, NEVER);
}

static void write_other_keys(struct member *member) {
    for (uint32_t key = STAGE_KEY + 1; key < MANAGED_KEYS; key++) {
        (void)clients_submit(member, 0, key, ACTION_PUT, SHORT_TIMEOUT_MS);
    }
    AWAIT(clients_in_flight() == 0);
}

/* Its scans are paused from now on, so the gap stays open. */
static void evict_key(struct member *member) {
    PRECONDITION(recovery_is_listed(member, STAGE_KEY));
    stage_pause_effects(member, CALL_SCAN);
    recovery_limit_lists(member, 1);
    write_other_keys(member);
}

static void restart_gracefully(struct member *member) {
    const uint32_t starts = member->starts;
    process_stop(member, 0);
    AWAIT(member->starts > starts && member->is_open);
}

/* --- Listing and settling --- */

static void missed_write(void) {
    stage_miss(stage.third);
    world_run(CHECKPOINTS_MS);
}

/* The last acknowledgment of one write arrives after the next write, which its sender misses. */
static void late_acknowledgment(void) {
    stage_hold_streams(stage.third, stage.first);
    stage_execute(stage.first, ACTION_PUT, 0);
    world_run_ticks(2);
    stage_hold_streams(stage.first, stage.third);
    stage_execute(stage.first, ACTION_PUT, 0);
    world.delayed[stage.third->index] = 0;
    network_changed();
    world_run(500);
}

/* The third owner gets the version between the flush of a check and its load, and does not sync. */
static void unsynced_check(void) {
    struct member *owner = stage.third;
    stage_miss(owner);
    stage_pause_effects(owner, CALL_GET);
    stage_release_streams();
    AWAIT(storage_postpone(owner, CALL_GET, 0) > 0);
    (void)storage_postpone(owner, CALL_GET, 3000);
    stage_pause_effects(owner, CALL_MERGE);
    stage_repair(owner);
    AWAIT(storage_postpone(owner, CALL_MERGE, 0) > 0); /* after any sync that lowers the floor */
    stage_pause_effects(owner, CALL_SYNC);
    AWAIT(storage_is_dirty(owner, STAGE_KEY));
    storage_faults[owner->index].paused_effects |= set_of(CALL_MERGE);
    write_other_keys(stage.first);
    (void)storage_postpone(owner, CALL_GET, 0);
    owner->copy_due_ms = 0;
    world_run_ticks(4);
}

/* The check then waits for a sync behind a slow merge, and the storage rolls the version back. */
static void rolled_back_check(void) {
    unsynced_check();
    storage_fail_syncs(stage.third);
    world_run_ticks(2);
    storage_discard(stage.third);
    stage_resume(stage.third);
    world_run(500);
}

/* An owner restarts with the version in its page cache, and no epoch makes it sync. */
static void cached_write(void) {
    stage_pause_effects(stage.second, CALL_SYNC);
    stage_execute(stage.first, ACTION_PUT, 0);
    AWAIT(storage_is_dirty(stage.second, STAGE_KEY));
    store_faults.down_until_ms = world.now_ms + 8000;
    process_of(stage.second)->cache_fate = CACHE_KEPT;
    stage_reboot(stage.second);
    stage_resume(stage.second);
    world_run(6000);
}

/* A tombstone is due for collection while an owner that is up lacks it. */
static void missed_tombstone(void) {
    recovery_hold_reviews(true);
    stage_hold_streams(stage.first, stage.third);
    stage_execute(stage.first, ACTION_DELETE, 0);
    network_reset_streams(stage.third);
    stage_release_streams();
    PRECONDITION(host_of(stage.third)->disk[STAGE_KEY].value != 0);
    stage_pause_effects(stage.third, CALL_MERGE);
    world_run(3000);
}

/* The third owner copies an orphan from the first, and the second lacks it. */
static void copied_orphan(void) {
    recovery_hold_reviews(true);
    stage_orphan();
    stage_release_streams();
    stage_repair(stage.third);
    AWAIT(copy_is_newer(host_of(stage.third)->disk[STAGE_KEY], stage.original));
    world_run_ticks(2);
}

/* The primary restarts with an orphan, and is read before its rescan has listed that. */
static void orphan_in_gap(void) {
    const uint64_t epoch = model_status(stage.first).epoch;
    recovery_hold_reviews(true);
    stage_orphan();
    stage_reboot(stage.first);
    recovery_delay_rescans(stage.first, 8000);
    stage_release_streams();
    AWAIT(model_status(stage.first).epoch > epoch && model_status(stage.first).is_settled);
    PRECONDITION(recovery_has_gap(stage.first, STAGE_KEY));
    world_run(500);
    stage_execute(stage.first, ACTION_GET, 0);
}

/* The third owner acknowledges a write on a new disk, and then gets its former one back. */
static void returned_disk(void) {
    struct member *member = stage.third;
    const uint64_t disk_id = model_status(member).disk_id;
    crash(member);
    disks_swap(member);
    stage_pause_effects(stage.first, CALL_SCAN); /* so that the refill does not end */
    stage_pause_effects(stage.second, CALL_SCAN);
    stage_reboot(member);
    AWAIT(stage_is_fetching(member));
    stage_execute(stage.first, ACTION_PUT, 0);
    AWAIT(stage_is_stored(member));
    world_run(500);
    crash(member);
    disks_swap(member);
    disks_discard_spare();
    stage_reboot(member);
    AWAIT(model_status(member).is_ready && model_status(member).refill_epoch == 0);
    PRECONDITION(model_status(member).disk_id == disk_id);
    world_run(500);
}

/* --- Readiness and catching up --- */

/* The next primary lacks the key, and would take it for absent. */
static void miss_creation(void) {
    stage_erase();
    AWAIT(recovery_is_done());
    stage_miss(stage.second);
}

static void read_on_successor(void) {
    stage_release_streams();
    AWAIT(stage_primary(stage.second) == stage.second);
    world_run(1000);
    stage_execute(stage.second, ACTION_GET, 1000);
}

/* The new primary is asked before it has the third owner's list. */
static void late_list(void) {
    miss_creation();
    crash(stage.first);
    stage_hold_streams(stage.third, stage.second);
    AWAIT(stage_primary(stage.second) == stage.second);
    world_run_ticks(2);
    stage_begin(stage.second, ACTION_GET, 0);
    stage_release_streams();
    world_run(1000);
}

/* The third owner has lost its list, and cannot rescan. */
static void lost_list(void) {
    miss_creation();
    crash(stage.first);
    stage_pause_effects(stage.third, CALL_SCAN);
    stage_reboot(stage.third);
    read_on_successor();
}

/* The same, but it catches up from the second owner while the first is still the primary. */
static void partial_catch_up(void) {
    miss_creation();
    stage_hold_streams(stage.first, stage.third);
    stage_pause_effects(stage.third, CALL_SCAN);
    stage_reboot(stage.third);
    world_run(1500);
    crash(stage.first);
    network_reset_streams(stage.second);
    network_reset_streams(stage.third);
    read_on_successor();
}

/* --- Floors --- */

static void stop_with_list(void) {
    stage_miss(stage.third);
    restart_gracefully(stage.second);
    world_run(500);
}

/* The second owner has an infinite floor when it gets a write that the third one misses. */
static void write_below_floor(void) {
    AWAIT(recovery_is_done());
    restart_gracefully(stage.second);
    PRECONDITION(!recovery_has_gap(stage.second, STAGE_KEY));
    AWAIT(model_status(stage.first).is_settled && model_status(stage.second).is_settled);
    world_run(500);
    stage_hold_streams(stage.first, stage.third);
    stage_pause_effects(stage.second, CALL_SYNC);
    stage_execute(stage.first, ACTION_PUT, SHORT_TIMEOUT_MS);
}

static void lost_floor(void) {
    write_below_floor();
    storage_lose_syncs(stage.second);
    stage_resume(stage.second);
    world_run(500);
    stage_execute(stage.first, ACTION_PUT, SHORT_TIMEOUT_MS);
}

/* The lower floor survives only in the page cache. */
static void cached_floor(void) {
    write_below_floor();
    process_of(stage.second)->cache_fate = CACHE_KEPT;
    stage_reboot(stage.second);
    for (int i = 0; i < 6; i++) {
        stage_execute(stage.first, ACTION_PUT, SHORT_TIMEOUT_MS);
    }
}

/* --- Evictions --- */

static void evicted_write(void) {
    stage_miss(stage.third);
    evict_key(stage.second);
    world_run(CHECKPOINTS_MS);
}

static void evicted_failure(void) {
    stage_orphan();
    evict_key(stage.first);
    network_reset_streams(stage.first);
    stage_release_streams();
    stage_execute(stage.first, ACTION_GET, 0);
    world_run(500);
}

/* The new primary evicts what it has learned from the third owner. */
static void evicted_list(void) {
    miss_creation();
    crash(stage.first);
    AWAIT(stage_primary(stage.second) == stage.second &&
          recovery_is_listed(stage.second, STAGE_KEY));
    world_run(500);
    evict_key(stage.second);
    stage_execute(stage.second, ACTION_GET, 1000);
}

/* --- Downgrades and restored copies --- */

/* As on a disk of release 0.4, only the serial then decides whether it is refused. */
static void reboot_without_history(struct member *member) {
    for (uint32_t i = 0; i < process_shards(member); i++) {
        struct text path = member_data_dir(world.directory, member->index);
        text_append(&path, "/%s.receipts-%u", member->name, i);
        PRECONDITION(unlink(path.chars) == 0);
    }
    stage_reboot(member);
}

/* One run is like that of an older release: it leaves the floor and the stamp as they were. */
static void downgraded_owner(void) {
    struct member *member = stage.second;
    struct text stamp = member_data_dir(world.directory, member->index), kept = stamp;
    struct henge_storage_state states[SHARDS_MAX];
    text_append(&stamp, "/%s.stamp", member->name);
    text_append(&kept, ".stamp");
    AWAIT(recovery_is_done());
    process_stop(member, 60000);
    AWAIT(member->state == MEMBER_DOWN);
    memcpy(states, host_of(member)->states, sizeof(states));
    PRECONDITION(link(stamp.chars, kept.chars) == 0);
    stage_reboot(member);
    AWAIT(model_status(stage.first).is_settled && model_status(member).is_settled);
    stage_miss(stage.third);
    process_of(member)->cache_fate = CACHE_LOST;
    crash(member);
    PRECONDITION(rename(kept.chars, stamp.chars) == 0);
    for (uint32_t i = 0; i < SHARDS_MAX; i++) {
        memcpy(host_of(member)->states[i].unused, states[i].unused, sizeof(states[i].unused));
    }
    reboot_without_history(member);
    world_run(500);
}

/* The storage alone goes back to a copy from the same epoch, which lacks a settled write. */
static void restored_storage(void) {
    struct member *member = stage.first;
    struct host *host = host_of(member);
    struct henge_storage_state states[SHARDS_MAX];
    world_run(CHECKPOINTS_MS);
    memcpy(states, host->states, sizeof(states));
    stage_execute(stage.first, ACTION_PUT, 0);
    world_run(CHECKPOINTS_MS);
    process_of(member)->cache_fate = CACHE_LOST;
    crash(member);
    stage_plant(member, stage.original);
    memcpy(host->states, states, sizeof(states));
    const uint32_t disk_changes = ++host->disk_changes;
    host->disk_epoch = NEVER;
    reboot_without_history(member);
    stage_hold_streams(stage.second, member); /* until after its first checkpoint */
    stage_hold_streams(stage.third, member);
    world_run(3000);
    stage_release_streams();
    RUN_UNTIL(host->disk_changes > disk_changes, AWAIT_MS); /* it exits, and is given a new disk */
    if (host->disk_changes == disk_changes) {
        fail(FAILURE_FENCING, "%s runs on a restored copy", member->name);
    }
    AWAIT(member->is_open);
}

/* A power failure takes back a checkpoint, which must not look like a restored copy. */
static void unsynced_serial(void) {
    stage_execute(stage.first, ACTION_PUT, 0);
    world_run_ticks(4);
    stage_pause_effects(stage.second, CALL_SYNC);
    world_run(3500);
    process_of(stage.second)->cache_fate = CACHE_LOST;
    reboot_without_history(stage.second);
    stage_resume(stage.second);
    world_run(2000);
}

#define SCENARIO(name, members)                                                                    \
    { #name, name, members, 3, 1, 0 }

const struct directed list_scenarios[] = {
    SCENARIO(random_walk, 3),      SCENARIO(missed_write, 3),      SCENARIO(late_acknowledgment, 3),
    SCENARIO(unsynced_check, 3),   SCENARIO(rolled_back_check, 3), SCENARIO(cached_write, 3),
    SCENARIO(missed_tombstone, 3), SCENARIO(copied_orphan, 3),     SCENARIO(orphan_in_gap, 3),
    SCENARIO(returned_disk, 3),    SCENARIO(late_list, 3),         SCENARIO(lost_list, 3),
    SCENARIO(partial_catch_up, 3), SCENARIO(stop_with_list, 3),    SCENARIO(write_below_floor, 3),
    SCENARIO(lost_floor, 3),       SCENARIO(cached_floor, 3),      SCENARIO(evicted_write, 3),
    SCENARIO(evicted_failure, 3),  SCENARIO(evicted_list, 3),      SCENARIO(downgraded_owner, 3),
    SCENARIO(restored_storage, 3), SCENARIO(unsynced_serial, 3),   {.name = NULL},
};
