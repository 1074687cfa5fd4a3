/* tests/unit/sessions/world.c - see world.h. */
#include "tests/unit/sessions/world.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { VNODES = 20 };

struct world *world_create(uint32_t moves_per_second, uint32_t calm_ms) {
    struct world *world = calloc(1, sizeof(*world));
    cr_assert(world != NULL);
    const struct henge_sessions_options options = {.sessions_max = WORLD_SESSIONS_MAX,
                                                   .moves_per_second = moves_per_second,
                                                   .calm_ms = calm_ms};
    memory_init(&world->memory, NULL);
    cr_assert(session_table_init(&world->table, &world->memory, &options));
    for (uint32_t slot = 0; slot < WORLD_MEMBERS; slot++) {
        struct world_member *member = &world->members[slot];
        snprintf(member->name, sizeof(member->name), "m-%u", slot);
        member->generation = 1;
        member->weight = 1;
        member->is_listed = true;
    }
    world->now_ns = 1000 * NS_PER_S;
    world_publish(world);
    return world;
}

void world_destroy(struct world *world) {
    session_table_deinit(&world->table);
    henge_ring_destroy(world->ring);
    for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        cr_expect_eq(atomic_load(&world->memory.held_bytes[tag]), 0);
    }
    free(world);
}

static bool owns_keys(const struct world_member *member) {
    return member->is_listed && member->status <= HENGE_SUSPECT && member->weight > 0;
}

static struct owner_observation sight_of(const struct world *world, uint32_t slot) {
    const struct world_member *member = &world->members[slot];
    return (struct owner_observation){
        .slot = slot,
        .process = {(uint32_t)henge_ring_hash(member->name, strlen(member->name)),
                    member->generation},
        .status = member->status,
        .is_in_ring = owns_keys(member)};
}

void world_publish(struct world *world) {
    struct henge_ring_member members[WORLD_MEMBERS];
    owner_table_scan_begin(&world->table.owners);
    for (uint32_t slot = 0; slot < WORLD_MEMBERS; slot++) {
        const struct world_member *member = &world->members[slot];
        members[slot] = (struct henge_ring_member){.size_bytes = sizeof(members[slot]),
                                                   .name = member->name,
                                                   .vnodes = VNODES,
                                                   .weight = owns_keys(member) ? member->weight : 0,
                                                   .ring_state = HENGE_RING_ACTIVE};
        if (member->is_listed) {
            const struct owner_observation sight = sight_of(world, slot);
            owner_table_observe(&world->table.owners, &sight, world->now_ns);
        }
    }
    henge_ring_destroy(world->ring);
    cr_assert_eq(henge_ring_build(NULL, members, WORLD_MEMBERS, &world->ring), HENGE_OK);
    session_table_sweep(&world->table);
    world->next_ns = world->now_ns;
}

void world_open(struct world *world, uint32_t index, uint64_t hash) {
    struct world_session *session = &world->sessions[index];
    struct owner_observation owner = {.slot = henge_ring_owner_hash(world->ring, hash)};
    if (owner.slot != HENGE_NO_SLOT) {
        owner = sight_of(world, owner.slot);
    }
    *session = (struct world_session){.hash = hash, .owner = owner.slot, .is_open = true};
    cr_assert_eq(session_table_open(&world->table, hash, session, &owner, &session->id), HENGE_OK);
}

static void check_event(struct world *world, const struct henge_session_event *event) {
    struct world_session *session = event->context;
    cr_assert(session->is_open);
    cr_assert_eq(event->id, session->id);
    if (event->from == HENGE_NO_SLOT && session->owner != HENGE_NO_SLOT) {
        cr_assert(event->cause == HENGE_SESSION_FAILED || event->cause == HENGE_SESSION_LEFT,
                  "the old owner was forgotten");
    } else {
        cr_assert_eq(event->from, session->owner, "the owner was %u, not %u", session->owner,
                     event->from);
        cr_assert(event->to != event->from || event->cause == HENGE_SESSION_RESTARTED);
    }
    session->owner = event->to;
    session->moves++;
    world->moves++;
}

void world_run_until(struct world *world, uint64_t until_ns) {
    struct henge_session_event event;
    while (world->next_ns <= until_ns) {
        world->now_ns = world->next_ns > world->now_ns ? world->next_ns : world->now_ns;
        world->next_ns = session_table_poll(&world->table, world->ring, world->now_ns);
        while (session_table_next(&world->table, &event) == HENGE_OK) {
            check_event(world, &event);
        }
    }
    world->now_ns = until_ns;
}

void world_fail(struct world *world, uint32_t slot) {
    world->members[slot].status = HENGE_DEAD;
    world_publish(world);
}

void world_return(struct world *world, uint32_t slot) {
    world->members[slot].status = HENGE_ALIVE;
    world->members[slot].generation++;
    world_publish(world);
}
