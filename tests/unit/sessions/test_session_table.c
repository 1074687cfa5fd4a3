/* tests/unit/sessions/test_session_table.c - which sessions move, when, and how often. In virtual
 * time, with rings that the test builds. */
#include "base/random.h"
#include "tests/unit/sessions/world.h"
#include <criterion/criterion.h>
#include <string.h>

enum { RATE = 1000, CALM_MS = 30000, CASE_LIMIT_S = 120 };

/* Opens sessions whose keys belong to one member. */
static void open_at(struct world *world, uint32_t slot, uint32_t count) {
    struct random random = random_of_seed(slot);
    for (uint32_t i = 0; i < count;) {
        const uint64_t hash = random_u64(&random);
        if (henge_ring_owner_hash(world->ring, hash) == slot) {
            world_open(world, i++, hash);
        }
    }
}

static void expect_moves_each(const struct world *world, uint32_t count, uint32_t moves) {
    uint32_t others = 0;
    for (uint32_t i = 0; i < count; i++) {
        others += world->sessions[i].moves != moves;
    }
    cr_expect_eq(others, 0, "%u of %u sessions did not move %u times", others, count, moves);
}

static void expect_at_home(const struct world *world, uint32_t count) {
    uint32_t others = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct world_session *session = &world->sessions[i];
        others +=
            session->is_open && session->owner != henge_ring_owner_hash(world->ring, session->hash);
    }
    cr_expect_eq(others, 0, "%u sessions are not at the owner of their key", others);
}

Test(session_table, sessions_of_a_dead_member_move_once_each_at_the_set_pace,
     .timeout = CASE_LIMIT_S) {
    enum { SESSIONS = 100000 };
    struct world *world = world_create(RATE, CALM_MS);
    open_at(world, 3, SESSIONS);
    world_run_until(world, world->now_ns + NS_PER_S);
    const uint64_t start_ns = world->now_ns;
    world_fail(world, 3);
    for (uint32_t second = 1; second <= SESSIONS / RATE; second++) {
        world_run_until(world, start_ns + second * NS_PER_S);
        cr_assert_leq(world->moves, second * RATE + RATE / 10);
        cr_assert_geq(world->moves, second * RATE - RATE / 10);
    }
    world_run_until(world, world->now_ns + NS_PER_S);
    expect_moves_each(world, SESSIONS, 1);
    expect_at_home(world, SESSIONS);
    cr_expect_eq(world->next_ns, TIME_NEVER);
    world_destroy(world);
}

/* A member is down for 5 s and then in the ring for `up_s`, twenty times; then it stays. */
struct flaps {
    uint32_t up_s;
    uint32_t moves; /* of each session, the last return included */
};

Test(session_table, sessions_do_not_follow_a_member_that_comes_and_goes) {
    static const struct flaps cases[] = {{1, 2}, {10, 2}, {29, 2}, {55, 4}, {100, 6}, {300, 10}};
    enum { SESSIONS = 100, FLAPS = 20 };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct world *world = world_create(RATE, CALM_MS);
        open_at(world, 5, SESSIONS);
        for (int flap = 0; flap < FLAPS; flap++) {
            world_fail(world, 5);
            world_run_until(world, world->now_ns + 5 * NS_PER_S);
            world_return(world, 5);
            world_run_until(world, world->now_ns + cases[i].up_s * NS_PER_S);
        }
        world_run_until(world, world->now_ns + 3600 * NS_PER_S);
        cr_expect_eq(world->moves, SESSIONS * cases[i].moves, "up for %u s: %lu moves each",
                     cases[i].up_s, (unsigned long)(world->moves / SESSIONS));
        expect_at_home(world, SESSIONS);
        world_destroy(world);
    }
}

Test(session_table, a_live_owner_keeps_its_sessions_until_the_new_one_is_calm) {
    enum { SESSIONS = 100 };
    struct world *world = world_create(RATE, CALM_MS);
    open_at(world, 7, SESSIONS);
    world_fail(world, 7);
    world_run_until(world, world->now_ns + NS_PER_S);
    expect_moves_each(world, SESSIONS, 1);
    world_return(world, 7);
    world_run_until(world, world->now_ns + (CALM_MS - 1) * NS_PER_MS);
    expect_moves_each(world, SESSIONS, 1);
    world_run_until(world, world->now_ns + NS_PER_S);
    expect_moves_each(world, SESSIONS, 2);
    expect_at_home(world, SESSIONS);
    world_destroy(world);
}

/* Eleven members give sessions to the one whose weight rises; then one of them dies. */
Test(session_table, sessions_without_a_server_move_before_others) {
    enum { SESSIONS = 20000 };
    struct world *world = world_create(RATE, CALM_MS);
    struct random random = random_of_seed(1);
    for (uint32_t i = 0; i < SESSIONS; i++) {
        world_open(world, i, random_u64(&random));
    }
    world->members[0].weight = 100;
    world_publish(world);
    world_run_until(world, world->now_ns + NS_PER_S);
    uint32_t orphans = 0;
    for (uint32_t i = 0; i < SESSIONS; i++) {
        orphans += world->sessions[i].owner == 4;
    }
    cr_assert_gt(orphans, RATE / 2);
    world_fail(world, 4);
    world_run_until(world, world->now_ns + (orphans + RATE / 10) * NS_PER_S / RATE);
    for (uint32_t i = 0; i < SESSIONS; i++) {
        cr_assert_neq(world->sessions[i].owner, 4);
    }
    world_run_until(world, world->now_ns + 60 * NS_PER_S);
    expect_at_home(world, SESSIONS);
    world_destroy(world);
}

Test(session_table, without_any_owner_a_session_waits_for_one) {
    struct world *world = world_create(RATE, CALM_MS);
    world_open(world, 0, 17);
    for (uint32_t slot = 0; slot < WORLD_MEMBERS; slot++) {
        world->members[slot].weight = 0;
    }
    world_publish(world);
    world_run_until(world, world->now_ns + NS_PER_S);
    cr_expect_eq(world->sessions[0].owner, HENGE_NO_SLOT);
    world_open(world, 1, 18);
    cr_expect_eq(world->sessions[1].owner, HENGE_NO_SLOT);
    world->members[9].weight = 1;
    world_publish(world);
    world_run_until(world, world->now_ns + NS_PER_S);
    cr_expect_eq(world->sessions[0].owner, 9);
    cr_expect_eq(world->sessions[1].owner, 9);
    world_destroy(world);
}

Test(session_table, a_closed_session_has_no_event_also_if_its_place_is_used_again) {
    struct world *world = world_create(RATE, CALM_MS);
    struct henge_session_event event;
    open_at(world, 1, 2);
    world_fail(world, 1);
    (void)session_table_poll(&world->table, world->ring, world->now_ns);
    const uint64_t old_id = world->sessions[0].id;
    session_table_close(&world->table, session_table_find(&world->table, old_id));
    world_open(world, 0, 17);
    cr_expect_neq(world->sessions[0].id, old_id);
    cr_expect(session_table_find(&world->table, old_id) == NULL);
    cr_assert_eq(session_table_next(&world->table, &event), HENGE_OK);
    cr_expect_eq(event.context, &world->sessions[1]);
    cr_expect_eq(session_table_next(&world->table, &event), HENGE_EMPTY);
    world_destroy(world);
}

static enum henge_session_cause next_cause(struct world *world) {
    struct henge_session_event event;
    (void)session_table_poll(&world->table, world->ring, world->now_ns);
    cr_assert_eq(session_table_next(&world->table, &event), HENGE_OK);
    cr_assert_eq(event.from, HENGE_NO_SLOT);
    return event.cause;
}

Test(session_table, the_cause_survives_the_unlisting_of_the_owner_and_the_reuse_of_its_slot) {
    for (int has_left = 0; has_left < 2; has_left++) {
        const enum henge_session_cause cause = has_left ? HENGE_SESSION_LEFT : HENGE_SESSION_FAILED;
        struct world *world = world_create(RATE, CALM_MS);
        struct world_member *member = &world->members[1];
        open_at(world, 1, 2);
        member->status = has_left ? HENGE_LEFT : HENGE_DEAD;
        world_publish(world);
        member->is_listed = false;
        world_publish(world);
        cr_expect_eq(next_cause(world), cause);
        member->name[0]++;
        member->is_listed = true;
        world_return(world, 1);
        cr_expect_eq(next_cause(world), cause);
        world_destroy(world);
    }
}

/* One random change of the members. A forgotten member's slot gets another name. */
static void change_members(struct world *world, struct random *random) {
    struct world_member *member = &world->members[random_below(random, WORLD_MEMBERS)];
    switch (random_below(random, 6)) {
    case 0:
        member->status = HENGE_DEAD;
        break;
    case 1:
        member->status = HENGE_LEFT;
        break;
    case 2:
        member->weight = (uint16_t)random_below(random, 4);
        break;
    case 3:
        if (member->status >= HENGE_DEAD) {
            member->is_listed = false;
            member->name[0]++;
        }
        break;
    default: /* it joins, or restarts */
        member->is_listed = true;
        member->status = HENGE_ALIVE;
        member->generation++;
    }
    world_publish(world);
}

static void change_sessions(struct world *world, struct random *random, uint32_t count) {
    for (int i = 0; i < 20; i++) {
        const uint32_t index = (uint32_t)random_below(random, count);
        struct world_session *session = &world->sessions[index];
        if (session->is_open) {
            session_table_close(&world->table, session_table_find(&world->table, session->id));
            session->is_open = false;
        } else {
            world_open(world, index, random_u64(random));
        }
    }
}

/* The pace is slow enough that sweeps are interrupted by the next changes. check_event compares the
 * old owner of each event with the new one of the event before. */
Test(session_table, events_form_a_chain_that_ends_at_the_owner_of_the_key,
     .timeout = CASE_LIMIT_S) {
    enum { SEEDS = 100, CHANGES = 60, SESSIONS = 500 };
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct random random = random_of_seed(seed);
        struct world *world = world_create(50 + (uint32_t)random_below(&random, 500), 2000);
        for (int i = 0; i < CHANGES; i++) {
            change_sessions(world, &random, SESSIONS);
            change_members(world, &random);
            world_run_until(world, world->now_ns + random_below(&random, 3 * NS_PER_S));
        }
        world_run_until(world, world->now_ns + 600 * NS_PER_S);
        expect_at_home(world, SESSIONS);
        cr_assert_eq(world->next_ns, TIME_NEVER, "seed %lu", (unsigned long)seed);
        world_destroy(world);
    }
}
