/* replication/tests/oracle/data/replica/orphans.c - see orphans.h. */
#include "replication/tests/oracle/data/replica/orphans.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/member.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/load.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"

static uint32_t roll(uint32_t limit) {
    return draw(DICE_SCHEDULE, limit);
}

/* Submits a write on the primary, which only `keeper` stores. Returns whether it has, and no other
 * member has that version. */
static bool write_to_minority(struct member *primary, const struct member *keeper, uint32_t key,
                              enum action action) {
    const uint32_t shard = henge_shard_of(world.keys[key].hash, process_shards(primary));
    const struct copy before = host_of(keeper)->disk[key];
    if (!primary->is_open || !process_is_polling(primary, shard)) {
        return false;
    }
    for (uint32_t i = 0; i < STORES_MAX; i++) {
        storage_faults[i].unwritable_keys = i != keeper->index ? set_of(key) : 0;
    }
    (void)clients_submit(primary, shard, key, action, 2 * SHORT_TIMEOUT_MS);
    world_run(2 * SHORT_TIMEOUT_MS + 4 * TICK_MS);
    bool is_alone = copy_is_newer(host_of(keeper)->disk[key], before);
    for (uint32_t i = 0; i < STORES_MAX; i++) {
        storage_faults[i].unwritable_keys = 0;
        is_alone &= i == keeper->index ||
                    copy_is_newer(host_of(keeper)->disk[key], model.hosts[i].disk[key]);
    }
    if (is_alone) {
        tally("faults", "write to a minority");
        trace(keeper, "FAULT has the only copy of a %s of key %u", action_names[action], key);
    }
    return is_alone;
}

static struct member *serving_primary(uint32_t key) {
    const struct member *observer = operator_informant();
    struct member *primary = observer != NULL ? model_primary(observer, key) : NULL;
    return primary != NULL && model_is_serving(primary) ? primary : NULL;
}

void orphan_writes(struct member *member) {
    static const enum action actions[] = {ACTION_DELETE, ACTION_APPEND, ACTION_PUT, ACTION_CREATE};
    const uint32_t key = roll(MANAGED_KEYS), count = 1 + roll(3);
    load_reserve(key, NEVER, NEVER);
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t ms = 0; ms < 8000 && serving_primary(key) == NULL; ms += TICK_MS) {
            world_run(TICK_MS);
        }
        struct member *primary = serving_primary(key);
        if (primary == NULL) {
            break;
        }
        const struct member *keeper = roll(4) == 0 ? member : primary;
        (void)write_to_minority(primary, keeper, key, actions[roll(3) == 0 ? roll(4) : i]);
        if (primary->is_open && roll(4) != 0) {
            trace(primary, "FAULT crash");
            member_stop(primary, STOP_CRASH, world.now_ms + 3000 + roll(3000));
        }
    }
    const uint64_t quiet_ms = world.now_ms + roll(20000);
    load_reserve(key, quiet_ms, quiet_ms + 5000);
}

/* A deletion fails on the first owner, and an update of the old value on the second. The first then
 * collects its tombstone, and reads without the second. */
void orphan_tombstone(void) {
    recovery_hold_reviews(true);
    bool has_orphans = write_to_minority(stage.first, stage.first, STAGE_KEY, ACTION_DELETE);
    member_stop(stage.first, STOP_CRASH, NEVER);
    world_run(12000); /* until the others are healthy again */
    has_orphans &= write_to_minority(stage.second, stage.second, STAGE_KEY, ACTION_APPEND);
    PRECONDITION(has_orphans);
    member_stop(stage.second, STOP_CRASH, NEVER);
    stage_reboot(stage.first);
    world_run(12000);
    stage_reboot(stage.second);
    AWAIT(!stage_is_stored(stage.first) || host_of(stage.first)->disk[STAGE_KEY].value != 0);
    stage_pause_effects(stage.second, CALL_GET);
    stage_execute(stage.first, ACTION_GET, 0);
    stage_resume(stage.second);
    stage_repair(stage.first);
    world_run(2000);
}

/* The same under one token. The update has loaded the old value when a repair brings the primary
 * the tombstone, and fails only after a sweep has examined that. */
void orphan_during_collection(void) {
    recovery_hold_reviews(true);
    store_faults.down_until_ms = NEVER;
    const bool has_orphan = write_to_minority(stage.first, stage.second, STAGE_KEY, ACTION_DELETE);
    PRECONDITION(has_orphan);
    /* An owner that is still copying the tombstone would refuse to purge it. */
    stage_plant(stage.third, host_of(stage.second)->disk[STAGE_KEY]);
    stage_pause_completions(stage.first, CALL_GET);
    const struct client_operation *update = stage_submit(stage.first, ACTION_APPEND, 30000);
    world_run_ticks(4);
    stage_repair(stage.first);
    world_run(14000); /* until all owners are healthy again, and a sweep has run */
    PRECONDITION(update->ended == 0 && stage_is_stored(stage.first) &&
                 host_of(stage.first)->disk[STAGE_KEY].value == 0);
    storage_faults[stage.first->index] = storage_faults[stage.third->index] =
        (struct storage_faults){.unwritable_keys = set_of(STAGE_KEY)};
    AWAIT(update->ended != 0);
    world_run(500);
    stage_resume(stage.first);
    stage_resume(stage.third);
    stage_pause_effects(stage.second, CALL_GET);
    stage_execute(stage.first, ACTION_GET, 0);
    stage_resume(stage.second);
    stage_repair(stage.first);
    world_run(2000);
    store_faults.down_until_ms = 0;
}
