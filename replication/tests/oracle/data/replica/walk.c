/* replication/tests/oracle/data/replica/walk.c - see walk.h. */
#include "replication/tests/oracle/data/replica/walk.h"
#include "tests/oracle/data/faults.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/replica/stage.h"

enum { STEPS = 60, OTHER_KEYS = 6 };

static uint32_t roll(uint32_t limit) {
    return draw(DICE_SCHEDULE, limit);
}

static struct member *any_member(void) {
    return &world.members[roll(world.stores_used)];
}

/* --- Clients --- */

/* Submits to the primary in this member's view. */
static void submit(struct member *member, enum action action) {
    struct member *primary = stage_primary(member);
    if (primary != NULL && clients_have_few(primary, STAGE_KEY)) {
        (void)stage_submit(primary, action, roll(4) == 0 ? 3000 : SHORT_TIMEOUT_MS);
    }
}

static void read_key(struct member *member) {
    submit(member, ACTION_GET);
}

static void write_key(struct member *member) {
    static const enum action actions[] = {ACTION_APPEND, ACTION_APPEND, ACTION_PUT, ACTION_DELETE};
    submit(member, actions[roll(4)]);
}

static void overflow(struct member *member) {
    trace(member, "FAULT its lists are limited to one entry");
    recovery_limit_lists(member, 1);
    for (uint32_t key = STAGE_KEY + 1; key <= STAGE_KEY + OTHER_KEYS; key++) {
        (void)clients_submit(member, 0, key, ACTION_PUT, SHORT_TIMEOUT_MS);
    }
}

/* --- Streams --- */

static void hold(struct member *member) {
    const struct member *other = any_member();
    if (other != member) {
        stage_hold_streams(member, other);
    }
}

static void release(struct member *member) {
    if (roll(2) == 0) {
        trace(member, "FAULT connections reset");
        network_reset_streams(member);
    }
    stage_release_streams();
}

/* Only some owners get the write. */
static void lose_write(struct member *member) {
    struct member *primary = stage_primary(member);
    if (primary != NULL) {
        hold(primary);
        hold(primary);
        write_key(member);
        world_run(SHORT_TIMEOUT_MS + TICK_MS);
        network_reset_streams(primary);
    }
}

/* --- Storages --- */

static void pause_calls(struct member *member) {
    static const enum call_kind kinds[] = {CALL_GET,  CALL_SCAN, CALL_MERGE,
                                           CALL_SAVE, CALL_SYNC, CALL_SYNC};
    const enum call_kind kind = kinds[roll(6)];
    trace(member, "FAULT its storage calls of kind %d are paused", kind);
    (roll(2) == 0 ? stage_pause_effects : stage_pause_completions)(member, kind);
}

static void reject_key(struct member *member) {
    trace(member, "FAULT its storage rejects the key");
    storage_faults[member->index].unwritable_keys = set_of(STAGE_KEY);
}

static void roll_back(struct member *member) {
    trace(member, "FAULT its syncs in flight fail, and lose their writes");
    storage_lose_syncs(member);
}

static void resume(struct member *member) {
    trace(NULL, "FAULT ends: the storages work");
    for (member = world.members; member < world.members + world.stores_used; member++) {
        stage_resume(member);
    }
}

/* --- Processes --- */

static uint64_t downtime_ms(void) {
    return roll(2) == 0 ? 0 : roll(5000);
}

static void crash(struct member *member) {
    member->wants_older = older_is_loaded() && roll(3) == 0;
    trace(member, "FAULT crash");
    member_stop(member, STOP_CRASH, world.now_ms + downtime_ms());
}

static void stop(struct member *member) {
    member->wants_older = older_is_loaded() && roll(3) == 0;
    process_stop(member, downtime_ms());
}

static void wait_long(struct member *member) {
    (void)member;
    world_run(roll(2500));
}

static const struct fault steps[] = {
    FAULT(read_key, 6, 1, 100),  FAULT(write_key, 6, 1, 100),   FAULT(wait_long, 3, 1, 100),
    FAULT(release, 3, 1, 100),   FAULT(resume, 3, 1, 100),      FAULT(lose_write, 3, 1, 80),
    FAULT(hold, 2, 1, 50),       FAULT(overflow, 2, 1, 50),     FAULT(pause_calls, 3, 1, 70),
    FAULT(reject_key, 2, 2, 40), FAULT(roll_back, 3, 1, 50),    FAULT(crash, 2, 1, 70),
    FAULT(stop, 1, 1, 50),       FAULT(stage_repair, 2, 1, 50), {NULL, NULL, 0, 0, 0},
};

void random_walk(void) {
    const uint32_t kinds = faults_choose_kinds(steps);
    for (uint32_t i = 0; i < STEPS && failures == 0; i++) {
        faults_inject(steps, kinds);
        world_run_ticks(roll(5));
    }
    stage_release_streams();
    resume(NULL);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        AWAIT(world.members[i].is_open && process_of(&world.members[i])->restart_delay_ms == NEVER);
    }
}
