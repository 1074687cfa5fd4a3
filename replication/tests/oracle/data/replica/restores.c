/* replication/tests/oracle/data/replica/restores.c - see restores.h. */
#include "replication/tests/oracle/data/replica/restores.h"
#include "tests/oracle/data/directed.h"
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/liveness.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/only.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/inspect.h"
#include "replication/tests/oracle/data/replica/renewals.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/storage.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include <string.h>

/* The first keys are deleted at most once. Writes to the others make the serials advance. */
enum { DOOMED_KEYS = 24, DISKS_MAX = 5 };
enum { MARGIN_MS = 5000, STEP_MS = 250, TIMEOUT_MS = 2000, SETTLE_MS = 20000, ROUND_MS = 1000 };

static struct doomed {
    struct copy original;
    uint64_t deleted_ms; /* 0: it has not been */
    member_set owners;
    member_set witnesses;  /* the owners whose disks have the deletion after the restore */
    member_set collectors; /* those of them that have removed its tombstone */
    bool is_rewritten;
    member_set absent; /* at that time */
} doomed[DOOMED_KEYS];

static struct snapshot {
    uint64_t ms, epoch;
    struct volume *volume;
} snapshots[DISKS_MAX];

static member_set restored, refused, late;
static uint64_t collected_ms; /* when the newest collected tombstone was written */
static uint64_t crash_epoch, crash_ms;
static bool is_routine;               /* one disk is restored, and all other members keep running */
static uint64_t absent_ms[DISKS_MAX]; /* when a restored member last could not count on it */

static uint32_t roll(uint32_t limit) {
    return draw(DICE_SCHEDULE, limit);
}

static member_set everyone(void) {
    return set_of(world.stores_used) - 1;
}

bool restores_are_selected(void) {
    return only_selects("restores", false);
}

void restores_choose(void) {
    world.parameters.stores = model.init_members = roll(3) != 0 ? 3 : 4 + roll(DISKS_MAX - 3);
    model.out_after_ms = replica_settings.repair_interval_s = UINT32_MAX;
    model.has_members_without_store = false;
    replica_settings.tombstone_age_s = roll(3) == 0 ? 1 + roll(15) : 0;
    replica_settings.tombstones_max = 1 + roll(4);
    shape.without_floors = roll(5) == 0 ? roll(1 << DISKS_MAX) : 0;
    for (uint32_t i = 0; i < STORES_MAX; i++) {
        world.members[i].machine.clock_error_ms = 0;
    }
}

/* Returns NULL if no member is serving. */
static const struct client_operation *submit(uint32_t key, enum action action) {
    for (uint32_t i = 0, first = roll(world.stores_used); i < world.stores_used; i++) {
        struct member *member = &world.members[(first + i) % world.stores_used];
        if (model_is_serving(member)) {
            return clients_submit(member, 0, key, action, TIMEOUT_MS);
        }
    }
    return NULL;
}

static void crash(member_set members) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (set_has(members, i) && world.members[i].state != MEMBER_DOWN) {
            member_stop(&world.members[i], STOP_CRASH, world.now_ms + roll(500));
        }
    }
}

/* --- Before the restore --- */

static void write_keys(void) {
    world.takes_writes = false;
    AWAIT(clients_in_flight() == 0);
    for (uint32_t key = 0; key < DOOMED_KEYS; key++) {
        (void)submit(key, ACTION_PUT);
    }
    renewals_begin();
    world_run(MARGIN_MS);
    for (uint32_t key = 0; key < DOOMED_KEYS; key++) {
        doomed[key].owners = view_owners(world.members, key).current;
        doomed[key].original = model.hosts[__builtin_ctzll(doomed[key].owners)].disk[key];
        PRECONDITION(doomed[key].original.value != 0);
    }
}

static bool is_collecting(void) {
    bool is_any = clients_in_flight() > 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        is_any |= inspect_is_reclaiming(process_of(&world.members[i])->replica);
    }
    return is_any;
}

static void delete_and_take_snapshots(void) {
    const uint32_t steps = (10000 + roll(40000)) / STEP_MS, deleting_steps = 1 + roll(steps);
    uint32_t deletions[DOOMED_KEYS], moments[DISKS_MAX];
    for (uint32_t key = 0; key < DOOMED_KEYS; key++) {
        deletions[key] = roll(deleting_steps);
    }
    for (uint32_t i = 0; i < DISKS_MAX; i++) {
        moments[i] = roll(steps);
    }
    for (uint32_t step = 0; step < steps; step++) {
        for (uint32_t i = 0; i < DISKS_MAX; i++) {
            if (set_has(restored, i) && moments[i] == step) {
                trace(&world.members[i], "snapshot");
                snapshots[i] =
                    (struct snapshot){world.now_ms, epochs_latest(), disks_copy(&world.members[i])};
            }
        }
        for (uint32_t key = 0; key < DOOMED_KEYS; key++) {
            if (deletions[key] == step && submit(key, ACTION_DELETE) != NULL) {
                doomed[key].deleted_ms = world.now_ms;
            }
        }
        renewals_step();
        world_run(STEP_MS);
    }
}

static void restart_cluster(const char *when) {
    tally("restarts of all members", when);
    crash(everyone());
    world_run(1000);
    managed_settle();
}

/* --- The restore --- */

static void note_witnesses(uint32_t key) {
    struct doomed *state = &doomed[key];
    if (copy_is_newer(storage_collected(key), state->original) &&
        state->deleted_ms > collected_ms) {
        collected_ms = state->deleted_ms;
    }
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct copy copy = model.hosts[i].disk[key];
        state->witnesses |= copy.value == 0 ? set_of(i) & state->owners : 0;
        state->collectors |= copy.counter == 0 ? set_of(i) & state->owners : 0;
    }
}

static void restore(void) {
    late = roll(3) == 0 ? set_of(roll(world.stores_used)) : 0;
    if (renewals_are_selected() && set_count(everyone() & ~restored) == 1 && roll(2) == 0) {
        late = everyone() & ~restored;
    }
    const member_set crashed = roll(2) == 0 ? everyone() : restored | late;
    if (crashed == everyone()) {
        tally("restarts of all members", "with the restore");
    }
    crash_epoch = epochs_latest();
    crash_ms = world.now_ms;
    is_routine = set_count(crashed) == 1;
    crash(crashed);
    for (uint32_t i = 0; i < DISKS_MAX; i++) {
        if (set_has(restored, i)) {
            trace(&world.members[i], "FAULT restored");
            disks_restore(&world.members[i], snapshots[i].volume);
        }
        world.members[i].start_ms = set_has(late, i) ? NEVER : world.members[i].start_ms;
    }
    for (uint32_t key = 0; key < DOOMED_KEYS; key++) {
        note_witnesses(key);
    }
    renewals_note_restore(restored);
    tally("tombstones", collected_ms == 0                       ? "all kept"
                        : replica_settings.tombstone_age_s == 0 ? "collected early"
                                                                : "collected at their age");
}

void restores_note_refusal(struct member *member) {
    const struct snapshot *snapshot = &snapshots[member->index];
    refused |= set_of(member->index);
    member->start_ms = NEVER;
    if (!set_has(restored, member->index) ||
        (snapshot->epoch == crash_epoch && snapshot->ms >= collected_ms + MARGIN_MS)) {
        fail(FAILURE_API, "%s refuses a disk that lacks no collected deletion", member->name);
    }
    tally("restored disks", snapshot->ms <= collected_ms     ? "refused: lacks a deletion"
                            : snapshot->epoch != crash_epoch ? "refused: earlier epoch"
                                                             : "refused: within the margin");
}

/* --- Afterwards --- */

/* Returns the members that a read which ends now may have had to do without. */
static member_set note_absences(void) {
    member_set absent = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        for (uint32_t j = 0; j < world.stores_used; j++) {
            const struct member *observer = &world.members[j];
            if (set_has(restored, j) && observer->is_open &&
                !(world.members[i].is_open &&
                  inspect_is_available(henge_replica_shard(process_of(observer)->replica, 0),
                                       world.members[i].name))) {
                absent_ms[i] = world.now_ms;
            }
        }
        absent |= world.now_ms <= absent_ms[i] + ROUND_MS ? set_of(i) : 0;
    }
    return absent;
}

static void note_rewrites(void) {
    const member_set absent = note_absences();
    for (uint32_t key = 0; key < DOOMED_KEYS; key++) {
        struct doomed *state = &doomed[key];
        for (uint32_t i = 0; i < world.stores_used && !state->is_rewritten; i++) {
            const struct copy copy = model.hosts[i].disk[key];
            state->is_rewritten = copy.value != 0 && copy_is_newer(copy, state->original);
            state->absent = absent;
        }
    }
}

/* Nothing can tell a restored quorum of a tombstone that only an absent member has. check_reads
 * requires the loss to be reported once that member is back. */
static bool is_overwritten(uint32_t key) {
    const struct doomed *state = &doomed[key];
    return state->is_rewritten && (state->collectors & ~refused) == 0 &&
           (state->witnesses & ~refused & ~state->absent) == 0;
}

/* Returns whether the member has the condition, and is named in it. */
static bool has_condition(const struct member *member, const char *name) {
    static struct henge_condition_state active[HENGE_CONDITIONS_MAX];
    size_t count = 0;
    bool is_found = false;
    active[0].size_bytes = sizeof(active[0]);
    require(henge_conditions_get(member->machine.node, active, HENGE_CONDITIONS_MAX, &count),
            "henge_conditions_get");
    for (size_t i = 0; i < count; i++) {
        is_found |=
            strcmp(active[i].name, name) == 0 && (strstr(active[i].cause, member->name) != NULL ||
                                                  strstr(active[i].remedy, member->name) != NULL);
    }
    return is_found;
}

static member_set reporters(const char *condition) {
    member_set members = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (world.members[i].is_open && has_condition(&world.members[i], condition)) {
            members |= set_of(i);
        }
    }
    return members;
}

/* Returns whether some witness has run for long enough to learn that another owner, which is still
 * running, had more deletions than its snapshot. */
static bool was_announced(const struct doomed *state) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const uint64_t last_ms = set_has(restored, i) ? snapshots[i].ms : crash_ms;
        for (uint32_t j = 0; j < world.stores_used; j++) {
            if (set_has(state->witnesses & ~refused, i) &&
                set_has(state->owners & restored & ~state->witnesses & ~refused, j) &&
                last_ms >= snapshots[j].ms + MARGIN_MS && last_ms >= state->deleted_ms + ROUND_MS) {
                return true;
            }
        }
    }
    return false;
}

static void check_report(uint32_t key) {
    if ((reporters("deletions_lost") & doomed[key].owners) != 0) {
        tally("deleted keys", "back: rewritten, and reported");
    } else if (!was_announced(&doomed[key])) {
        tally("deleted keys", "back: SILENTLY, within the margin");
    } else {
        fail(FAILURE_SURPLUS, "the deleted key %u has returned, and no owner reports it", key);
    }
}

static void check_false_reports(void) {
    const member_set members = reporters("deletions_lost");
    if ((members & ~restored) != 0 || (members != 0 && is_routine)) {
        fail(FAILURE_API, "deletions_lost is raised without a cause");
    }
    tally("deletions_lost", members != 0 ? "raised" : "not raised");
}

static void check_disks(void) {
    renewals_check_disks();
    for (uint32_t key = 0; key < DOOMED_KEYS; key++) {
        for (uint32_t i = 0; i < world.stores_used && failures == 0; i++) {
            if (set_has(doomed[key].witnesses, i) && model.hosts[i].disk[key].value != 0 &&
                !is_overwritten(key)) {
                fail(FAILURE_SURPLUS, "the deleted key %u has returned to m%u", key, i);
            }
        }
    }
}

static void run_clients(uint32_t duration_ms) {
    for (uint32_t ms = 0; ms < duration_ms && failures == 0; ms += STEP_MS) {
        (void)submit(roll(DOOMED_KEYS), ACTION_GET);
        (void)submit(DOOMED_KEYS + roll(renewals_first_key() - DOOMED_KEYS), ACTION_PUT);
        for (uint32_t tick = 0; tick < STEP_MS / TICK_MS; tick++) {
            world_run(TICK_MS);
            note_rewrites();
        }
        check_disks();
    }
}

/* The topology admits no disk from an earlier epoch, and has to report that. */
static bool needs_import(void) {
    bool is_earlier = false;
    for (uint32_t i = 0; i < DISKS_MAX; i++) {
        is_earlier |= set_has(restored, i) && snapshots[i].epoch != crash_epoch;
    }
    return is_earlier && reporters("keys_unavailable") != 0;
}

static void check_reads(void) {
    const struct client_operation *reads[DOOMED_KEYS];
    for (uint32_t key = 0; key < DOOMED_KEYS; key++) {
        reads[key] = submit(key, ACTION_GET);
    }
    AWAIT(clients_in_flight() == 0);
    note_rewrites();
    for (uint32_t key = 0; key < DOOMED_KEYS && failures == 0; key++) {
        if (reads[key] == NULL || reads[key]->outcome != HENGE_DONE) {
            tally("deleted keys", "unavailable");
            if (refused == 0 && !needs_import()) {
                fail(FAILURE_STUCK, "key %u is unavailable, but no disk was refused", key);
            }
        } else if (reads[key]->seen == 0) {
            tally("deleted keys", "absent");
        } else if ((doomed[key].witnesses & ~refused) == 0) {
            tally("deleted keys", "back: no remaining disk saw it");
        } else if (is_overwritten(key)) {
            check_report(key);
        } else {
            fail(FAILURE_SURPLUS, "a read returns the deleted key %u", key);
        }
    }
    check_disks();
}

void restores_run(void) {
    restored = roll(2) == 0 ? set_of(roll(world.stores_used)) : 1 + roll(everyone());
    if (renewals_are_selected() && roll(2) == 0) {
        restored = everyone() & ~set_of(roll(world.stores_used));
    }
    if (roll(5) == 0) {
        restart_cluster("before the snapshots");
    }
    write_keys();
    delete_and_take_snapshots();
    if (roll(10) == 0) {
        restart_cluster("after the snapshots");
    }
    AWAIT(!is_collecting());
    restore();
    run_clients(late != 0 ? roll(30000) : roll(3000));
    if (roll(3) == 0) {
        tally("restarts of all members", "after the restore");
        is_routine = false;
        crash(everyone());
    }
    if (late != 0) {
        world.members[__builtin_ctzll(late)].start_ms = world.now_ms;
    }
    run_clients(SETTLE_MS);
    check_reads();
    check_false_reports();
    if (refused == 0 && !needs_import()) {
        renewals_check_recovery();
    }
    for (uint32_t count = set_count(restored & ~refused); count > 0; count--) {
        tally("restored disks", "running");
    }
}
