/* replication/tests/oracle/data/replica/stage.c - see stage.h. */
#include "replication/tests/oracle/data/replica/stage.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/view.h"
#include <string.h>

struct stage stage;

/* --- The key --- */

const struct client_operation *stage_submit(struct member *member, enum action action,
                                            uint32_t timeout_ms) {
    const uint32_t shard = henge_shard_of(world.keys[STAGE_KEY].hash, process_shards(member));
    return member->is_open ? clients_submit(member, shard, STAGE_KEY, action, timeout_ms) : NULL;
}

void stage_begin(struct member *member, enum action action, uint32_t timeout_ms) {
    (void)stage_submit(member, action, timeout_ms);
    world_run_ticks(4);
}

void stage_execute(struct member *member, enum action action, uint32_t timeout_ms) {
    const struct client_operation *operation = stage_submit(member, action, timeout_ms);
    AWAIT(operation == NULL || operation->ended != 0);
}

void stage_keep_writing(struct member *member) {
    if (clients_in_flight() < 4) {
        (void)stage_submit(member, ACTION_PUT, 0);
    }
}

bool stage_is_stored(const struct member *member) {
    return member->is_open && host_of(member)->disk[STAGE_KEY].counter != 0;
}

void stage_erase(void) {
    stage_execute(stage_primary(stage.second), ACTION_DELETE, 0);
    AWAIT(!stage_is_stored(stage.first) && !stage_is_stored(stage.second) &&
          !stage_is_stored(stage.third));
}

static bool has_copy_of_first(const struct member *member) {
    return !copy_is_newer(host_of(stage.first)->disk[STAGE_KEY],
                          storage_visible(member, STAGE_KEY));
}

void stage_miss(const struct member *member) {
    stage_hold_streams(stage.first, member);
    stage_execute(stage.first, ACTION_PUT, 0);
    network_reset_streams(member);
    PRECONDITION(!has_copy_of_first(member));
}

void stage_orphan(void) {
    stage_hold_streams(stage.first, stage.second);
    stage_hold_streams(stage.first, stage.third);
    stage_execute(stage.first, ACTION_PUT, SHORT_TIMEOUT_MS);
    network_reset_streams(stage.first);
    PRECONDITION(!has_copy_of_first(stage.second) && !has_copy_of_first(stage.third));
}

void stage_plant(const struct member *member, struct copy copy) {
    AWAIT(!storage_is_dirty(member, STAGE_KEY));
    trace(member, "FAULT has value %u of key %d", copy.value, STAGE_KEY);
    host_of(member)->disk[STAGE_KEY] = copy;
    recovery_exempt(STAGE_KEY);
}

/* --- Members --- */

struct member *stage_primary(const struct member *observer) {
    const struct henge_view *view;
    henge_reader_begin(observer->machine.reader, &view);
    const uint32_t slot = henge_view_primary(view, world.keys[STAGE_KEY].hash, NULL);
    struct member *primary =
        slot != HENGE_NO_SLOT ? &world.members[model_owner_at(view, slot)] : NULL;
    henge_reader_end(observer->machine.reader);
    return primary;
}

static void set_health(struct member *member, enum henge_health health) {
    member_enter(member);
    require(henge_node_set_health(member->machine.node, health), "henge_node_set_health");
}

void stage_announce_failure(void) {
    trace(stage.first, "FAULT reports that it is failing");
    set_health(stage.first, HENGE_FAILING);
    world_run(1750); /* the coordinators wait for two seconds */
    PRECONDITION(stage_primary(stage.first) == stage.first);
}

void stage_deafen(void) {
    trace(stage.first, "FAULT reports that it is failing, and hears nothing");
    world.deaf = store_faults.unreachable = set_of(stage.first->index);
    world.network_heals_ms = world.now_ms + 60000;
    set_health(stage.first, HENGE_FAILING);
}

static bool sees_successor(const struct member *observer) {
    const struct member *primary = stage_primary(observer);
    return primary != NULL && primary == stage.second;
}

void stage_depose_secretly(void) {
    stage_deafen();
    AWAIT(sees_successor(stage.second));
}

void stage_await_successor(void) {
    AWAIT(sees_successor(stage.second) && sees_successor(stage.third));
    world_run_ticks(2); /* until both are ready in that epoch */
}

void stage_restore(void) {
    world.deaf = store_faults.unreachable = 0;
    if (stage.first->is_open) {
        set_health(stage.first, HENGE_HEALTHY);
    }
}

void stage_drain(struct member *member) {
    host_of(member)->is_leaving = true;
    operator_request(HENGE_CHANGE_DRAIN, member, NULL, 0);
    AWAIT(view_is_replica(stage.outsider, STAGE_KEY));
}

bool stage_is_owner(const struct member *member, const struct member *observer) {
    return set_has(view_owners(observer, STAGE_KEY).current, member->index);
}

bool stage_is_fetching(const struct member *member) {
    return member->is_open && process_stats(member).fetches_running > 0;
}

void stage_reboot(struct member *member) {
    trace(member, "FAULT restart");
    if (member->state != MEMBER_DOWN) {
        member_stop(member, STOP_CRASH, NEVER);
    }
    member->start_ms = world.now_ms;
    AWAIT(member->is_open);
}

void stage_repair(struct member *member) {
    (void)process_enter(member, 0);
    henge_replica_repair(process_of(member)->replica);
}

/* --- Streams and storage calls --- */

void stage_hold_streams(const struct member *from, const struct member *to) {
    trace(from, "FAULT its streams to %s are held up", to->name);
    world.delayed[from->index] |= set_of(to->index);
}

void stage_release_streams(void) {
    trace(NULL, "FAULT ends: the streams flow");
    memset(world.delayed, 0, sizeof(world.delayed));
    network_changed();
}

void stage_pause_effects(const struct member *member, enum call_kind kind) {
    storage_faults[member->index] = (struct storage_faults){.paused_effects = set_of(kind)};
}

void stage_pause_completions(const struct member *member, enum call_kind kind) {
    storage_faults[member->index] = (struct storage_faults){.paused_completions = set_of(kind)};
}

void stage_resume(const struct member *member) {
    storage_faults[member->index] = (struct storage_faults){0};
}

/* --- The play --- */

static bool is_bare(void) {
    uint32_t copies = 0;
    for (uint32_t i = 0; i < world.stores_used * MANAGED_KEYS; i++) {
        copies += model.hosts[i / MANAGED_KEYS].disk[i % MANAGED_KEYS].counter != 0;
    }
    return copies == world.parameters.replicas;
}

static void cast(void) {
    const struct member *observer = &world.members[0];
    const struct henge_view *view;
    struct henge_route route;
    henge_reader_begin(observer->machine.reader, &view);
    require(henge_view_route(view, world.keys[STAGE_KEY].hash, 3, &route), "henge_view_route");
    stage.first = &world.members[model_owner_at(view, route.owners[0].slot)];
    stage.second = &world.members[model_owner_at(view, route.owners[1].slot)];
    stage.third = &world.members[model_owner_at(view, route.owners[2].slot)];
    henge_reader_end(observer->machine.reader);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        stage.outsider =
            stage_is_owner(&world.members[i], observer) ? stage.outsider : &world.members[i];
    }
}

void stage_play(void (*scenario)(void)) {
    cast();
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        (void)clients_submit(stage.first, 0, key, key == STAGE_KEY ? ACTION_PUT : ACTION_DELETE, 0);
    }
    AWAIT(clients_in_flight() == 0 && is_bare());
    stage.original = host_of(stage.first)->disk[STAGE_KEY];
    trace(NULL, "STAGE: key %d is on %s, %s and %s", STAGE_KEY, stage.first->name,
          stage.second->name, stage.third->name);
    scenario();
    stage_release_streams();
    recovery_hold_reviews(false);
    memset(storage_faults, 0, sizeof(storage_faults));
    stage_restore();
    AWAIT(clients_in_flight() == 0);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        stage_execute(&world.members[i], ACTION_GET, 0);
    }
}
