/* replication/tests/oracle/data/replica/directed.c - the directed scenarios of --replica, which run
 * on the stage of stage.h. CMakeLists.txt names the mutants that each one catches. */
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/gray.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/changes.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/damage.h"
#include "replication/tests/oracle/data/replica/firewalls.h"
#include "replication/tests/oracle/data/replica/orphans.h"
#include "replication/tests/oracle/data/replica/refills.h"
#include "replication/tests/oracle/data/replica/relays.h"
#include "replication/tests/oracle/data/replica/repairs.h"
#include "replication/tests/oracle/data/replica/silence.h"
#include "replication/tests/oracle/data/replica/slowness.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include "tests/oracle/data/view.h"

static const struct copy nothing;

static void pause_owners(void (*pause)(const struct member *, enum call_kind),
                         enum call_kind kind) {
    pause(stage.first, kind);
    pause(stage.second, kind);
    pause(stage.third, kind);
}

static void resume_owners(void) {
    stage_resume(stage.first);
    stage_resume(stage.second);
    stage_resume(stage.third);
}

static void expect_dropped(const struct member *member) {
    RUN_UNTIL(!stage_is_stored(member), AWAIT_MS);
    if (stage_is_stored(member) && !stage_is_owner(member, member)) {
        fail(FAILURE_SURPLUS, "%s keeps a key that it does not own", member->name);
    }
}

/* --- Planned work --- */

/* The primary moves away and back while it always has a write in flight. */
static void graceful_restart(void) {
    clients_expect_success = true;
    stage_begin(stage.third, ACTION_PUT, 0);
    for (uint32_t ms = 0, back_ms = 0; ms < 15000 && back_ms < 500; ms += TICK_MS) {
        stage_keep_writing(stage.second);
        stage_keep_writing(stage.third);
        world_run(TICK_MS);
        if (ms == 500) {
            process_stop(stage.first, 0);
        }
        back_ms += stage.first->starts > 1 && stage_primary(stage.third) == stage.first &&
                           model_status(stage.third).is_settled
                       ? TICK_MS
                       : 0;
    }
    clients_expect_success = false;
}

/* A write is on its way to the other owners when its primary is drained. */
static void slow_handover(void) {
    stage_drain(stage.first);
    AWAIT(stage_is_stored(stage.outsider) && !stage_is_fetching(stage.second) &&
          !stage_is_fetching(stage.third) && !stage_is_fetching(stage.outsider));
    stage_hold_streams(stage.first, stage.second);
    stage_hold_streams(stage.first, stage.third);
    clients_expect_success = true;
    stage_keep_writing(stage.first);
    clients_expect_success = false;
    for (uint32_t ms = 0; ms < 600 && stage_primary(stage.second) == stage.first; ms += TICK_MS) {
        world_run(TICK_MS);
    }
    world_run_ticks(3);
}

/* --- A deposed primary --- */

static void deposed_primary(void) {
    stage_deafen();
    stage_await_successor();
    world_run(1200); /* after which it no longer waits for the epoch that it was notified of */
    stage_hold_streams(stage.second, stage.first);
    stage_execute(stage.second, ACTION_APPEND, 0);
    stage_execute(stage.first, ACTION_GET, SHORT_TIMEOUT_MS);
    stage_execute(stage.first, ACTION_APPEND, SHORT_TIMEOUT_MS);
}

/* One owner rejects the new primary's first round, and the old primary never answers it. */
static void silent_owner(void) {
    stage_execute(stage.second, ACTION_GET, 0); /* opens the connection */
    gray_begin(stage.third, GRAY_VIEW_PINNED, stage.third, NEVER);
    stage_depose_secretly();
    stage_hold_streams(stage.second, stage.first);
    stage_begin(stage.second, ACTION_APPEND, 0);
    gray_end_all();
    world_run(3000);
    if (clients_in_flight() > 0) {
        fail(FAILURE_UNAVAILABLE, "an operation waits for %s, which is down", stage.first->name);
    }
}

static void fast_clock(void) {
    stage.first->machine.clock_error_ms = 60000;
    stage_execute(stage.first, ACTION_PUT, 0);
    stage_deafen();
    stage_await_successor();
    stage_execute(stage.second, ACTION_PUT, 0);
    stage_execute(stage.second, ACTION_GET, 0);
}

/* A read arrives while the answers to an earlier barrier are on their way. */
static void late_barrier(void) {
    stage_deafen();
    for (uint32_t ms = 0; ms < 15000 && stage_primary(stage.second) != stage.second;
         ms += TICK_MS) {
        if (ms % 800 == 0) { /* a barrier expires after 2 s */
            stage_release_streams();
            world_run_ticks(2);
            stage_hold_streams(stage.second, stage.first);
            stage_hold_streams(stage.third, stage.first);
            stage_execute(stage.first, ACTION_GET, 2 * TICK_MS);
        }
        world_run(TICK_MS);
    }
    stage_await_successor();
    stage_execute(stage.second, ACTION_PUT, 0);
    stage_begin(stage.first, ACTION_GET, 0);
    stage_release_streams();
    world_run(500);
}

/* The next primary's disk is still applying a write of the last one. */
static void slow_write(void) {
    stage_announce_failure();
    stage_hold_streams(stage.first, stage.third);
    stage_pause_effects(stage.second, CALL_MERGE);
    stage_begin(stage.first, ACTION_PUT, 0);
    stage_depose_secretly();
    stage_begin(stage.second, ACTION_GET, 0);
    world_run(1400); /* longer than the second owner waits for the first to finish its writes */
    stage_resume(stage.second);
    world_run(500);
}

/* The primary moves away and back while its round waits for one vote. It is deposed by a pause,
 * because a member that was set aside for a fault returns only after a delay. */
static void away_and_back(void) {
    struct member *slow = stage.third, *lost = stage.second;
    stage_hold_streams(slow, stage.first);
    stage_hold_streams(stage.first, lost);
    const struct client_operation *append = stage_submit(stage.first, ACTION_APPEND, 30000);
    world_run_ticks(4);
    network_reset_streams(lost);
    world.delayed[stage.first->index] = 0;
    stage.first->paused_until_ms = NEVER;
    AWAIT(stage_primary(stage.second) == stage.second);
    stage_execute(stage.second, ACTION_APPEND, 0);
    stage_execute(stage.second, ACTION_APPEND, 0);
    PRECONDITION(append->ended == 0);
    stage.first->paused_until_ms = 0;
    AWAIT(stage_primary(stage.first) != stage.first);
    /* In a few seeds, it cannot catch up without the slow owner. */
    RUN_UNTIL(stage_primary(stage.first) == stage.first, 3000);
    world_run(draw(DICE_SCHEDULE, 2000));
}

/* The same, for the first round of a recovery. */
static void away_and_back_in_recovery(void) {
    stage_erase();
    away_and_back();
}

/* --- Failed writes --- */

static void unsynced_read(void) {
    pause_owners(stage_pause_effects, CALL_SYNC);
    stage_execute(stage.first, ACTION_PUT, SHORT_TIMEOUT_MS);
    stage_begin(stage.first, ACTION_GET, 0);
    world_run(AUDIT_MS);
}

/* The other owners are a quorum before the primary has merged its write. */
static void slow_primary(void) {
    stage_pause_effects(stage.first, CALL_MERGE);
    stage_execute(stage.first, ACTION_PUT, SHORT_TIMEOUT_MS);
    stage_execute(stage.first, ACTION_GET, SHORT_TIMEOUT_MS);
}

/* Two updates of the same value time out. The first is read before the second lands. */
static void forked_writes(void) {
    pause_owners(stage_pause_effects, CALL_MERGE);
    stage_execute(stage.first, ACTION_APPEND, SHORT_TIMEOUT_MS);
    stage_execute(stage.first, ACTION_APPEND, SHORT_TIMEOUT_MS);
    /* A queued batch is dropped unless some write in it has yet to expire. */
    for (uint32_t key = STAGE_KEY + 1; key < model.keys; key++) {
        (void)clients_submit(stage.first, 0, key, ACTION_PUT, 0);
    }
    world_run_ticks(4);
    pause_owners(stage_pause_completions, CALL_MERGE);
    world_run_ticks(2);
    stage_begin(stage.first, ACTION_GET, 0);
    world_run_ticks(4);
}

/* The primary restarts with a write that reached no other owner, at first without the store. */
static void lone_write(void) {
    stage_orphan();
    store_faults.down_until_ms = world.now_ms + 5000;
    stage_reboot(stage.first);
    stage_release_streams();
    stage_execute(stage.first, ACTION_GET, 0);
    world_run(AUDIT_MS);
}

/* --- Deleted keys --- */

static void missed_delete(void) {
    member_stop(stage.third, STOP_CRASH, NEVER);
    stage_execute(stage.first, ACTION_DELETE, 0);
    world_run(3000);
    stage_reboot(stage.third);
    world_run(2000);
    stage_repair(stage.first);
    world_run(2000);
}

/* A repair has read the old value, and delivers it after the tombstone is due for collection. */
static void slow_copy(void) {
    stage_plant(stage.third, nothing);
    stage_pause_completions(stage.first, CALL_GET);
    stage_repair(stage.third);
    AWAIT(storage_postpone(stage.first, CALL_GET, 0) > 0);
    world_run_ticks(2);
    (void)storage_postpone(stage.first, CALL_GET, 2400);
    stage_resume(stage.first);
    stage_execute(stage.first, ACTION_DELETE, 0);
    world_run(3000);
    stage_repair(stage.first);
    world_run(2000);
}

/* The same for a new primary that has missed the delete, and is loading its own copy. */
static void slow_load(void) {
    stage_execute(stage.first, ACTION_DELETE, 0);
    const uint64_t expiry_ms = world.now_ms + replica_settings.tombstone_age_s * UINT64_C(1000);
    stage_reboot(stage.first);
    AWAIT(model_status(stage.first).is_settled && model_status(stage.first).is_ready);
    stage_plant(stage.first, stage.original);
    AWAIT(world.now_ms >= expiry_ms);
    stage_pause_completions(stage.first, CALL_GET);
    stage_begin(stage.first, ACTION_GET, 0);
    stage_repair(stage.first);
    world_run(2400);
}

/* Only the first owner has the tombstone when the second one refills. */
static void refilled_tombstone(void) {
    stage_execute(stage.first, ACTION_DELETE, 0);
    world_run_ticks(4);
    stage_plant(stage.third, stage.original);
    member_stop(stage.second, STOP_CRASH, NEVER);
    disks_wipe(stage.second, true);
    stage_reboot(stage.second);
    AWAIT(model_status(stage.second).is_settled && model_status(stage.second).is_ready);
    member_stop(stage.first, STOP_CRASH, NEVER);
    AWAIT(stage_primary(stage.second) == stage.second);
}

/* A backup has the deleted key, and the storage is slow to tell whether it is empty. */
static void restored_backup(void) {
    stage_erase();
    member_stop(stage.third, STOP_CRASH, NEVER);
    disks_wipe(stage.third, true);
    host_of(stage.third)->disk[STAGE_KEY] = stage.original;
    stage_pause_effects(stage.third, CALL_SCAN);
    stage_reboot(stage.third);
    AWAIT(model_status(stage.third).refill_epoch != 0);
    world_run(300);
    if (world.seed % 2 == 0) { /* The update asks the other owners, and supersedes the record. */
        stage_hold_streams(stage.second, stage.first);
        stage_begin(stage.first, ACTION_APPEND, 0);
        stage_release_streams();
    }
    stage_resume(stage.third);
    world_run(4000);
    stage_repair(stage.first);
    world_run(2000);
}

/* --- Moving ranges --- */

static void await_switch(void) {
    AWAIT(!stage_is_owner(stage.second, stage.third));
    world_run(AUDIT_MS);
}

/* The new owner still has the deleted key from an earlier ownership. */
static void leftovers(void) {
    stage_erase();
    stage_plant(stage.outsider, stage.original);
    stage_pause_effects(stage.outsider, CALL_SCAN);
    stage_drain(stage.second);
    world_run(300);
    if (draw_chance(DICE_SCHEDULE, 50)) { /* The update supersedes the leftover. */
        stage_hold_streams(stage.third, stage.first);
        stage_begin(stage.first, ACTION_APPEND, 0);
        stage_release_streams();
    }
    stage_resume(stage.outsider);
    AWAIT(stage_is_owner(stage.outsider, stage.first));
    stage_repair(stage.first);
    world_run(2000);
}

/* A write reaches the new owner before it drops its leftovers, and the sources after its fetch. */
static void write_before_drop(void) {
    stage_pause_effects(stage.outsider, CALL_SCAN);
    stage_drain(stage.second);
    world_run(300);
    stage_hold_streams(stage.first, stage.third);
    pause_owners(stage_pause_effects, CALL_MERGE);
    stage_begin(stage.first, ACTION_PUT, 0);
    network_reset_streams(stage.third);
    stage_release_streams();
    stage_resume(stage.outsider);
    AWAIT(!stage_is_fetching(stage.outsider));
    resume_owners();
    world_run_ticks(4);
    stage_pause_effects(stage.third, CALL_MERGE);
    stage_pause_effects(stage.outsider, CALL_MERGE);
    world_run(AUDIT_MS + 500);
}

/* A restarted member is slow to drop the ranges that it does not own, and then gains one. */
static void late_drop(void) {
    stage_plant(stage.third, nothing);
    stage_pause_effects(stage.outsider, CALL_SCAN);
    stage_reboot(stage.outsider);
    world_run(1000);
    (void)storage_postpone(stage.outsider, CALL_SCAN, 1800);
    stage_resume(stage.outsider);
    stage_drain(stage.second);
    world_run(2000 + AUDIT_MS);
}

/* The answer to a repair arrives after the member has dropped the range. */
static void late_repair(void) {
    stage_pause_effects(stage.outsider, CALL_MERGE);
    stage_drain(stage.third);
    world_run(2000); /* for the other members' fetches */
    stage_plant(stage.third, nothing);
    stage_pause_completions(stage.first, CALL_GET);
    stage_repair(stage.third);
    AWAIT(storage_postpone(stage.first, CALL_GET, 0) > 0);
    stage_hold_streams(stage.first, stage.third);
    stage_resume(stage.first);
    stage_resume(stage.outsider);
    AWAIT(!stage_is_owner(stage.third, stage.third));
    world_run(2000);
    stage_release_streams();
    world_run(500);
    expect_dropped(stage.third);
}

/* A removal outlives one failed sync in the cache, and is rolled back by the next. */
static void rolled_back_drop(void) {
    stage_plant(stage.outsider, stage.original);
    stage_pause_effects(stage.outsider, CALL_REMOVE);
    stage_reboot(stage.outsider);
    AWAIT(storage_postpone(stage.outsider, CALL_REMOVE, 0) > 0);
    stage_pause_effects(stage.outsider, CALL_SYNC);
    AWAIT(storage_is_dirty(stage.outsider, STAGE_KEY));
    world_run_ticks(4);
    storage_fail_syncs(stage.outsider);
    world_run(1000);
    storage_discard(stage.outsider);
    stage_resume(stage.outsider);
    expect_dropped(stage.outsider);
}

/* Two owners do not learn of a change, and commit a write after the new owner has fetched. */
static void lagging_sources(void) {
    world.deaf = store_faults.unreachable =
        set_of(stage.first->index) | set_of(stage.second->index);
    world.network_heals_ms = world.now_ms + 60000;
    host_of(stage.second)->is_leaving = true;
    stage.second->should_drain = true;
    stage.second->poll_due_ns = 0;
    AWAIT(view_owners(stage.third, STAGE_KEY).next != view_owners(stage.first, STAGE_KEY).next);
    world_run(1600);
    stage_execute(stage.first, ACTION_PUT, SHORT_TIMEOUT_MS);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        stage_pause_effects(&world.members[i], CALL_MERGE);
    }
    RUN_UNTIL(!stage_is_owner(stage.second, stage.third), 8000); /* which must wait for them */
    world_run(AUDIT_MS);
}

static void incomplete_source(void) {
    stage_plant(stage.first, nothing);
    stage_drain(stage.second);
    await_switch();
    stage_plant(stage.first, stage.original); /* a primary trusts the absence of an unlisted key */
}

/* The new owner drops what it has fetched when the change is aborted. */
static void repeated_drain(void) {
    stage_pause_effects(stage.third, CALL_SCAN); /* its own fetches delay the switch */
    stage_drain(stage.second);
    world_run(1200);
    operator_request(HENGE_CHANGE_ABORT, NULL, NULL, 0);
    world_run(1200);
    stage_resume(stage.third);
    world_run(1000);
    stage_drain(stage.second);
    await_switch();
}

/* --- Absent keys --- */

/* The next primary has missed the write that created the key. */
static void missed_creation(void) {
    stage_erase();
    stage_miss(stage.second);
    member_stop(stage.first, STOP_CRASH, NEVER);
    stage_await_successor();
    stage_execute(stage.second, ACTION_APPEND, 0);
}

static uint64_t rounds_of(const struct member *member) {
    return process_stats(member).read_rounds + process_stats(member).write_rounds;
}

/* One batch creates and deletes the key. The creation expires during the batch's second round, but
 * the deletion has seen its value. */
static void transient_key(void) {
    stage_erase();
    pause_owners(stage_pause_effects, CALL_MERGE);
    storage_faults[stage.third->index].paused_effects |= set_of(CALL_GET);
    const uint64_t rounds = rounds_of(stage.first);
    const struct client_operation *create = stage_submit(stage.first, ACTION_CREATE, 800);
    const struct client_operation *take = stage_submit(stage.first, ACTION_TAKE, 0);
    AWAIT(rounds_of(stage.first) >= rounds + 2);
    stage.first->stalled_until_ms = create->begun_ms + 800;
    AWAIT(create->ended != 0);
    resume_owners();
    AWAIT(take->ended != 0);
    PRECONDITION(create->outcome != HENGE_DONE && take->outcome == HENGE_DONE && take->seen != 0);
}

#define SCENARIO(name, members, tombstone_age_s)                                                   \
    { #name, name, members, 3, tombstone_age_s, 0 }

const struct directed directed_scenarios[] = {
    SCENARIO(graceful_restart, 3, 1),
    SCENARIO(slow_handover, 4, 1),
    SCENARIO(deposed_primary, 3, 1),
    SCENARIO(silent_owner, 3, 1),
    SCENARIO(silent_primary, 3, 1),
    SCENARIO(deposed_by_a_pause, 3, 1),
    SCENARIO(withdrawn_write, 3, 1),
    SCENARIO(requeued_write, 3, 1),
    SCENARIO(late_forward, 4, 1),
    SCENARIO(silent_primary_of_direct_clients, 4, 1),
    SCENARIO(silent_coordinator, 3, 1),
    SCENARIO(brief_pauses, 4, 1),
    SCENARIO(pauses_in_turn, 3, 1),
    SCENARIO(one_slow_link, 3, 1),
    SCENARIO(one_slow_link_with_reads, 4, 1),
    SCENARIO(one_slow_disk, 4, 1),
    SCENARIO(one_starved_thread, 3, 1),
    SCENARIO(slow_majority, 4, 1),
    SCENARIO(distant_member, 3, 1),
    SCENARIO(saturating_keys, 3, 1),
    SCENARIO(saturating_reads, 3, 1),
    SCENARIO(fast_clock, 3, 1),
    SCENARIO(late_barrier, 3, 1),
    SCENARIO(slow_write, 3, 1),
    SCENARIO(away_and_back, 3, 1),
    SCENARIO(away_and_back_in_recovery, 3, 1),
    SCENARIO(unsynced_read, 3, 1),
    SCENARIO(slow_primary, 3, 1),
    SCENARIO(forked_writes, 3, 1),
    SCENARIO(lone_write, 3, 1),
    SCENARIO(missed_delete, 3, 1),
    SCENARIO(slow_copy, 3, 1),
    SCENARIO(slow_load, 3, 6),
    SCENARIO(refilled_tombstone, 3, 6),
    SCENARIO(restored_backup, 3, 1),
    SCENARIO(leftovers, 4, 1),
    SCENARIO(write_before_drop, 4, 1),
    SCENARIO(late_drop, 4, 1),
    SCENARIO(late_repair, 4, 1),
    SCENARIO(rolled_back_drop, 4, 1),
    SCENARIO(lagging_sources, 5, 1),
    SCENARIO(incomplete_source, 4, 1),
    SCENARIO(repeated_drain, 4, 1),
    SCENARIO(cached_refill, 3, 1),
    SCENARIO(unsaved_identity, 3, 1),
    SCENARIO(unsynced_identity, 3, 1),
    SCENARIO(refill_among_sweeps, 3, 1),
    SCENARIO(rolled_back_refill, 3, 1),
    SCENARIO(empty_majority, 3, 1),
    SCENARIO(rolled_back_voter, 3, 1),
    SCENARIO(mismatched_storage, 3, 1),
    SCENARIO(outdated_storage, 3, 1),
    SCENARIO(missed_creation, 3, 1),
    SCENARIO(transient_key, 3, 1),
    SCENARIO(outdated_copy, 3, 1),
    SCENARIO(unknown_copy, 3, 1),
    SCENARIO(small_budget, 3, 1),
    SCENARIO(late_relay, 4, 1),
    SCENARIO(late_relay_after_restart, 4, 1),
    SCENARIO(late_relay_of_unknown_key, 4, 1),
    SCENARIO(orphan_tombstone, 3, 6),
    SCENARIO(orphan_during_collection, 3, 2),
    SCENARIO(damaged_primary, 3, 1),
    SCENARIO(damaged_voter, 3, 1),
    SCENARIO(damaged_source, 4, 1),
    SCENARIO(damage_before_restart, 3, 1),
    SCENARIO(damaged_acknowledgment, 3, 1),
    SCENARIO(damaged_own_vote, 4, 1),
    SCENARIO(unread_damage, 3, 1),
    SCENARIO(stalled_drain, 4, 1),
    SCENARIO(stalled_drain_with_request, 5, 1),
    SCENARIO(restore_during_partition, 3, 1),
    SCENARIO(unreachable_joiners, 3, 1),
    SCENARIO(refused_connections, 3, 1),
    SCENARIO(blocked_connects, 3, 1),
    SCENARIO(returning_victim, 3, 1),
    SCENARIO(firewalled_coordinator, 3, 1),
    SCENARIO(failing_probes, 3, 1),
    SCENARIO(unreachable_coordinator, 3, 1),
    {.name = NULL},
};
