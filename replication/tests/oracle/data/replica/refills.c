/* replication/tests/oracle/data/replica/refills.c - see refills.h. */
#include "replication/tests/oracle/data/replica/refills.h"
#include "tests/oracle/data/faults.h"
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include "tests/oracle/data/view.h"

static void wipe_second(void) {
    stage_plant(stage.third, (struct copy){0});
    member_stop(stage.second, STOP_CRASH, NEVER);
    disks_wipe(stage.second, true);
    stage_pause_effects(stage.first, CALL_SCAN);
    stage_reboot(stage.second);
    AWAIT(stage_is_fetching(stage.second));
    world_run(300);
}

/* The process exits with a fetched record in the page cache, where its successor finds it. */
void cached_refill(void) {
    wipe_second();
    stage_pause_effects(stage.second, CALL_SYNC);
    stage_resume(stage.first);
    AWAIT(storage_is_dirty(stage.second, STAGE_KEY));
    process_of(stage.second)->cache_fate = CACHE_KEPT;
    stage_reboot(stage.second);
    stage_resume(stage.second);
    world_run(4000 + AUDIT_MS);
}

/* Adds a member with two shards, whose syncs hang. */
static struct member *add_joiner(void) {
    faults_join(NULL);
    struct member *joiner = &world.members[world.stores_used - 1];
    shape.shards[joiner->index] = 2;
    stage_pause_effects(joiner, CALL_SYNC);
    return joiner;
}

/* A new member restarts while only one of its shards has saved the disk's identity. */
void unsaved_identity(void) {
    struct member *joiner = add_joiner();
    storage_faults[joiner->index].unpaused_shards = set_of(1);
    world_run(3000);
    PRECONDITION(host_of(joiner)->states[0].disk_id == 0 &&
                 host_of(joiner)->states[1].disk_id != 0);
    stage_reboot(joiner);
    stage_resume(joiner);
    world_run(4000 + AUDIT_MS);
}

/* The same, after an earlier process has left the identity in the page cache of both shards. */
void unsynced_identity(void) {
    struct member *joiner = add_joiner();
    const struct henge_storage_state *states = host_of(joiner)->states;
    AWAIT(storage_postpone(joiner, CALL_SYNC, 0) == 2);
    process_of(joiner)->cache_fate = CACHE_KEPT;
    stage_reboot(joiner);
    storage_faults[joiner->index].unpaused_shards = set_of(1);
    world_run(3000);
    PRECONDITION(states[0].disk_id == 0 && states[1].disk_id != 0);
    process_of(joiner)->cache_fate = CACHE_LOST;
    stage_reboot(joiner);
    stage_resume(joiner);
}

static bool has_tombstone(const struct member *member) {
    bool has_any = false;
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        has_any |= host_of(member)->disk[key].counter != 0 && host_of(member)->disk[key].value == 0;
    }
    return has_any;
}

/* Frequent sweeps for tombstones, which cannot be collected yet, share a small budget with a
 * refill. */
void refill_among_sweeps(void) {
    struct member *member = stage.third;
    member_stop(member, STOP_CRASH, NEVER);
    disks_wipe(member, true);
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        (void)clients_submit(stage.first, 0, key, ACTION_PUT, 0);
        (void)clients_submit(stage.first, 0, key, ACTION_DELETE, 0);
    }
    AWAIT(clients_in_flight() == 0);
    replica_settings.stream_bytes_per_s = 24000; /* the sweeps would use twice that */
    shape.shards[member->index] = world.parameters.fetches_max = 1;
    stage_reboot(member);
    AWAIT(has_tombstone(member));
    PRECONDITION(model_status(member).refill_epoch != 0);
    RUN_UNTIL(model_status(member).refill_epoch == 0, 240000);
    if (model_status(member).refill_epoch != 0) {
        fail(FAILURE_STUCK, "the sweeps of %s starve its refill", member->name);
    }
    (void)process_enter(member, 0);
    henge_replica_set_stream_rate(process_of(member)->replica, 0);
}

/* A fetch finds a newer version that is not synced, and which the storage then rolls back. */
void rolled_back_refill(void) {
    stage_pause_effects(stage.third, CALL_MERGE);
    wipe_second();
    stage_pause_effects(stage.second, CALL_SYNC);
    stage_execute(stage.first, ACTION_PUT, SHORT_TIMEOUT_MS);
    network_reset_streams(stage.second);
    world_run(500);
    storage_discard(stage.second);
    stage_resume(stage.second);
    world_run_ticks(2);
    stage_resume(stage.first);
    AWAIT(!stage_is_fetching(stage.second));
    stage_pause_effects(stage.second, CALL_MERGE); /* a repair would hide the loss */
    RUN_UNTIL(model_status(stage.second).refill_epoch == 0, 5000);
    if (model_status(stage.second).refill_epoch != 0) { /* its failure has set it aside first */
        stage_resume(stage.second);
        stage_resume(stage.third);
    }
    AWAIT(model_status(stage.second).refill_epoch == 0);
    world_run(AUDIT_MS);
}

/* The only owner with the key crashes before the refill has read it. */
void empty_majority(void) {
    wipe_second();
    member_stop(stage.first, STOP_CRASH, world.now_ms + 5000);
    stage_execute(stage.third, ACTION_GET, 4000);
}

/* A deposed primary asks an owner whose disk has gone back to its epoch. */
void rolled_back_voter(void) {
    disks_snapshot(stage.third);
    stage_deafen();
    stage_await_successor();
    stage_execute(stage.second, ACTION_PUT, 0);
    world_run(3000); /* for a checkpoint */
    member_stop(stage.third, STOP_CRASH, NEVER);
    disks_roll_back(stage.third);
    world.blocked[stage.second->index] = ~(member_set)0;
    world.deaf = 0;
    store_faults.unreachable |= set_of(stage.third->index);
    stage_reboot(stage.third);
    for (int i = 0; i < 5; i++) { /* after 2 s, it would vote */
        stage_execute(stage.first, ACTION_GET, SHORT_TIMEOUT_MS);
    }
    world.blocked[stage.second->index] = 0;
    network_changed();
    stage_restore();
    world_run(3000);
}

/* Restarts the second owner with its data_dir, but with a storage that lacks the key. */
static void expect_refusal(void (*alter)(struct henge_storage_state *state)) {
    struct host *host = host_of(stage.second);
    stage_plant(stage.third, (struct copy){0});
    stage_plant(stage.second, (struct copy){0});
    process_of(stage.second)->cache_fate = CACHE_LOST;
    member_stop(stage.second, STOP_CRASH, world.now_ms);
    for (uint32_t i = 0; i < SHARDS_MAX; i++) {
        alter(&host->states[i]);
    }
    host->has_other_storage = true;
    host->disk_epoch = NEVER;
    world_run(3000);
    if (stage.second->is_open) {
        fail(FAILURE_FENCING, "%s runs on a storage that does not belong with its data_dir",
             stage.second->name);
    }
    if (stage.second->state != MEMBER_DOWN) {
        member_stop(stage.second, STOP_CRASH, world.now_ms);
    }
    host->has_other_storage = false;
    disks_wipe(stage.second, false);
}

static void change_disk(struct henge_storage_state *state) {
    state->disk_id ^= 2;
}

void mismatched_storage(void) {
    expect_refusal(change_disk);
}

static void go_back(struct henge_storage_state *state) {
    state->epoch = 1;
}

/* The storage alone is restored from a backup. */
void outdated_storage(void) {
    stage_reboot(stage.third); /* for a new epoch */
    world_run(5000);
    expect_refusal(go_back);
}
