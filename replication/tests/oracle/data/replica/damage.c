/* replication/tests/oracle/data/replica/damage.c - see damage.h. */
#include "replication/tests/oracle/data/replica/damage.h"
#include "replication/tests/oracle/data/managed/faults.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/records.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"

static uint32_t roll(uint32_t limit) {
    return draw(DICE_SCHEDULE, limit);
}

/* Returns the keys from one to another in the order of their hashes. */
static const uint32_t *keys_between(uint32_t first, uint32_t last, uint32_t *count_out) {
    return keys_in(world.keys[first].hash, world.keys[last].hash, count_out);
}

static bool may_damage(const struct member *member, uint32_t key) {
    bool is_allowed = !storage_is_dirty(member, key);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        is_allowed &= i == member->index || !key_set_has(&model.hosts[i].hurt_keys, key);
    }
    return is_allowed;
}

/* Returns false, with no effect, if that would exceed the limit or hit a copy in the cache. */
static bool damage(const struct member *member, enum copy_damage kind, uint32_t first,
                   uint32_t last) {
    static const char *const names[] = {"", "flipped value", "flipped version", "unreadable range"};
    struct host *host = host_of(member);
    uint32_t count;
    const uint32_t *keys = keys_between(first, last, &count);
    bool is_allowed = count > 0 && (kind == DAMAGE_RANGE || host->disk[first].counter != 0);
    for (uint32_t i = 0; i < count; i++) {
        is_allowed &= may_damage(member, keys[i]);
    }
    if (!is_allowed) {
        return false;
    }
    tally("damage", names[kind]);
    trace(member, "FAULT %s, from key %u to key %u", names[kind], first, last);
    for (uint32_t i = 0; i < count; i++) {
        host->disk[keys[i]].damage = (struct copy_flaw){kind, (uint16_t)first, (uint16_t)last};
        key_set_add(&host->hurt_keys, keys[i]);
    }
    return true;
}

void damage_inject(void) {
    const struct member *member = faults_pick_member();
    const enum copy_damage kind = (enum copy_damage)(DAMAGE_VALUE + roll(3));
    const uint32_t limit = roll(4) == 0 ? model.keys : model.keys / 8;
    for (uint32_t i = 0; i < 8 && member != NULL && managed_faults_may_damage(member); i++) {
        const uint32_t first = roll(roll(2) == 0 ? 3 : model.keys); /* often a hot key */
        const uint32_t last = kind == DAMAGE_RANGE ? roll(model.keys) : first;
        uint32_t count;
        (void)keys_between(first, last, &count);
        if (count <= limit && damage(member, kind, first, last)) {
            return;
        }
    }
}

static bool has_damaged_copy(const struct member *member) {
    bool has_any = false;
    for (uint32_t key = 0; key < model.keys; key++) {
        has_any |= host_of(member)->disk[key].damage.kind != DAMAGE_NONE;
    }
    return has_any;
}

/* A member that has yet to become ready on its disk may get the damaged one back. */
void damage_tick(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        struct host *host = host_of(member);
        if (host->hurt_keys.count > 0 &&
            (member->is_retired ||
             (member->is_open && !host->is_foreign && host->disk_epoch != NEVER &&
              !has_damaged_copy(member) && process_stats(member).ranges_damaged == 0))) {
            trace(member, "has no damage left");
            tally("damage", member->is_retired ? "gone with its member" : "members restored");
            host->hurt_keys = (struct key_set){0};
        }
    }
}

/* An unreadable range can extend to hashes for which the member neither has nor needs a record. */
static bool has_only_unused_damage(const struct member *member) {
    bool is_unused =
        member->is_open && has_damaged_copy(member) && process_stats(member).ranges_damaged == 0;
    for (uint32_t key = 0; is_unused && key < model.keys; key++) {
        const struct copy *copy = &host_of(member)->disk[key];
        is_unused =
            copy->damage.kind == DAMAGE_NONE ||
            (copy->counter == 0 && !set_has(view_owners(member, key).current, member->index));
    }
    return is_unused;
}

bool damage_is_restored(void) {
    bool is_restored = true;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        is_restored &=
            model.hosts[i].hurt_keys.count == 0 || has_only_unused_damage(&world.members[i]);
    }
    return is_restored;
}

/* --- Directed scenarios --- */

void damage_key(const struct member *member, enum copy_damage kind) {
    AWAIT(!storage_is_dirty(member, STAGE_KEY));
    const bool is_damaged = damage(member, kind, STAGE_KEY, STAGE_KEY);
    PRECONDITION(is_damaged);
}

/* Leaves a new value on the two other owners only, and keeps them from repairing that. */
static void write_without(const struct member *member) {
    recovery_hold_reviews(true);
    stage_miss(member);
    stage_release_streams();
    world_run(500);
}

/* The only other copy of the last write is slow. */
void damaged_primary(void) {
    write_without(stage.second);
    damage_key(stage.first, DAMAGE_VERSION);
    stage_pause_effects(stage.third, CALL_GET);
    stage_execute(stage.first, ACTION_GET, 1000);
    world_run(AUDIT_MS);
}

/* The next primary has missed the last write, and its only voter has lost it. */
void damaged_voter(void) {
    stage_miss(stage.second);
    damage_key(stage.third, DAMAGE_VALUE);
    member_stop(stage.first, STOP_CRASH, NEVER);
    stage_await_successor();
    stage_execute(stage.second, ACTION_GET, 1000);
    stage_reboot(stage.first);
}

/* A new owner fetches while the only other source of the last write is slow. */
void damaged_source(void) {
    write_without(stage.second);
    damage_key(stage.first, DAMAGE_VALUE);
    stage_pause_effects(stage.third, CALL_GET);
    stage_drain(stage.third);
    for (uint32_t ms = 0; ms < 8000 && stage_is_owner(stage.third, stage.first); ms += TICK_MS) {
        world_run(TICK_MS);
    }
    world_run(AUDIT_MS + 2000);
}

/* The damage has been discarded, so only henge's list remembers it. */
void damage_before_restart(void) {
    stage_miss(stage.second);
    damage_key(stage.third, DAMAGE_VERSION);
    stage_pause_effects(stage.first, CALL_GET);
    stage_repair(stage.third);
    AWAIT(host_of(stage.third)->disk[STAGE_KEY].counter == 0);
    member_stop(stage.first, STOP_CRASH, NEVER);
    stage_reboot(stage.third);
    world_run(4000);
    stage_execute(stage.second, ACTION_GET, 1000);
    stage_reboot(stage.first);
}

/* An owner acknowledges a write and loses it, before the primary has merged its own copy. */
void damaged_acknowledgment(void) {
    stage_hold_streams(stage.first, stage.third);
    stage_pause_effects(stage.first, CALL_MERGE);
    stage_begin(stage.first, ACTION_PUT, 0);
    AWAIT(copy_is_newer(host_of(stage.second)->disk[STAGE_KEY], stage.original));
    damage_key(stage.second, DAMAGE_VERSION);
    stage_repair(stage.second);
    world_run(1500);
    stage_resume(stage.first);
    world_run(AUDIT_MS);
}

/* No client reads the copy, and its version is intact. */
void unread_damage(void) {
    damage_key(stage.third, DAMAGE_VALUE);
    stage_repair(stage.third);
    RUN_UNTIL(damage_is_restored(), AWAIT_MS);
    if (!damage_is_restored() ||
        copy_is_newer(stage.original, host_of(stage.third)->disk[STAGE_KEY])) {
        fail(FAILURE_MISSING, "a repair leaves a damaged value on %s", stage.third->name);
    }
}
