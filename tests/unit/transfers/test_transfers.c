/* tests/unit/transfers/test_transfers.c - stores join, drain and die, and no write is lost. */
#include "tests/support/cases.h"
#include "tests/support/tier.h"
#include "tests/unit/transfers/world.h"
#include <criterion/criterion.h>

enum { CASE_LIMIT_S = 300, SEEDS = CASES(60), CHANGES = 20, DETECTION_MS = 3000, LONG_MS = 20000 };

static struct world *world_with(uint64_t seed, uint32_t stores) {
    struct world *world = world_create(seed);
    for (uint32_t i = 0; i < stores; i++) {
        world_start(world, i);
    }
    world_settle(world);
    world_run(world, 2000);
    cr_assert_gt(world->writes, 0);
    return world;
}

static void end(struct world *world) {
    world_expect_in_place(world);
    world_destroy(world);
}

Test(transfers, a_new_store_owns_keys_when_it_has_them, .timeout = CASE_LIMIT_S) {
    struct world *world = world_with(1, 4);
    struct store *store = &world->stores[4];
    world_start(world, 4);
    store->is_stuck = true;
    world_run(world, LONG_MS);
    cr_expect_eq(world_state(store), HENGE_RING_JOINING);
    cr_expect_eq(store->fetched, WORLD_FETCHES, "more are told when these have arrived");
    store->is_stuck = false;
    world_settle(world);
    cr_expect_eq(world_state(store), HENGE_RING_ACTIVE);
    end(world);
}

Test(transfers, new_stores_wait_for_each_other, .timeout = CASE_LIMIT_S) {
    struct world *world = world_with(2, 4);
    uint16_t slots[WORLD_STORES];
    for (uint32_t i = 4; i < 7; i++) {
        world_start(world, i);
    }
    world->stores[5].is_stuck = true;
    world_run(world, LONG_MS);
    for (uint32_t i = 4; i < 7; i++) {
        const struct store *store = &world->stores[i];
        cr_expect_eq(world_state(store), HENGE_RING_JOINING);
        cr_expect_eq(henge_transfers_waits_for(store->transfers, slots, WORLD_STORES), 1);
        cr_expect_eq(slots[0], world_slot(store, &world->stores[5]));
    }
    world_kill(world, 5);
    world_run(world, LONG_MS);
    cr_expect_eq(world_state(&world->stores[4]), HENGE_RING_ACTIVE);
    cr_expect_eq(world_state(&world->stores[6]), HENGE_RING_ACTIVE);
    end(world);
}

Test(transfers, a_store_that_drains_waits_until_the_others_have_its_keys, .timeout = CASE_LIMIT_S) {
    struct world *world = world_with(3, 5);
    const struct store *store = &world->stores[2];
    for (uint32_t i = 0; i < 5; i++) {
        world->stores[i].is_stuck = true;
    }
    world_drain(world, 2);
    world_run(world, LONG_MS);
    cr_assert(store->node != NULL, "it has left before the others had its keys");
    cr_expect_gt(henge_transfers_waits_for(store->transfers, NULL, 0), 0);
    for (uint32_t i = 0; i < 5; i++) {
        world->stores[i].is_stuck = false;
    }
    world_settle(world);
    cr_expect(store->node == NULL);
    end(world);
}

Test(transfers, a_drain_that_is_called_off_and_begins_again_waits_again, .timeout = CASE_LIMIT_S) {
    struct world *world = world_with(4, 5);
    const struct store *store = &world->stores[2];
    world->copy_ms = 10000;
    for (int i = 0; i < 3; i++) {
        world_drain(world, 2);
        world_run(world, 3000);
        cr_assert(store->node != NULL);
        cr_assert_eq(henge_node_set_ring_state(store->node, HENGE_RING_ACTIVE), HENGE_OK);
        world_run(world, 3000);
    }
    world_drain(world, 2);
    end(world);
}

Test(transfers, one_store_replaces_another, .timeout = CASE_LIMIT_S) {
    struct world *world = world_with(5, 5);
    world->copy_ms = 1000;
    world_drain(world, 0);
    world_start(world, 5);
    world_settle(world);
    cr_expect(world->stores[0].node == NULL);
    cr_expect_eq(world_state(&world->stores[5]), HENGE_RING_ACTIVE);
    end(world);
}

Test(transfers, keys_of_a_dead_store_get_their_third_copy_again, .timeout = CASE_LIMIT_S) {
    struct world *world = world_with(6, 6);
    world_kill(world, 1);
    world_run(world, DETECTION_MS);
    world_expect_in_place(world);
    world_start(world, 1);
    end(world);
}

Test(transfers, a_source_may_die, .timeout = CASE_LIMIT_S) {
    struct world *world = world_with(7, 5);
    world->copy_ms = 5000;
    world_start(world, 5);
    world_run(world, 2000);
    cr_assert_gt(world->stores[5].fetched, 0);
    world_kill(world, 0);
    world_run(world, DETECTION_MS);
    end(world);
}

Test(transfers, a_store_that_keeps_restarting_disturbs_nobody, .timeout = CASE_LIMIT_S) {
    struct world *world = world_with(8, 5);
    for (int i = 0; i < 10; i++) {
        world_kill(world, 3);
        world_run(world, (uint32_t)random_below(&world->random, 5000));
        world_start(world, 3);
        world_run(world, (uint32_t)random_below(&world->random, 5000));
    }
    end(world);
}

/* The old owners of a new store's keys still store them when another store dies. The world counts
 * the other copies of each key that is deleted. */
Test(transfers, a_missing_copy_delays_only_the_deletion_of_its_key, .timeout = CASE_LIMIT_S) {
    struct world *world = world_with(10, 6);
    world_run(world, LONG_MS);
    const uint32_t deleted = world->deleted;
    world_start(world, 6);
    world_settle(world);
    world_kill(world, 0);
    for (uint32_t i = 1; i < 7; i++) {
        world->stores[i].is_stuck = true;
    }
    world_run(world, LONG_MS);
    cr_expect_gt(world->deleted, deleted);
    for (uint32_t i = 1; i < 7; i++) {
        world->stores[i].is_stuck = false;
    }
    end(world);
}

/* If the new store dies soon, its keys are still where they were. */
Test(transfers, keys_are_kept_for_a_while_after_others_have_them, .timeout = CASE_LIMIT_S) {
    struct world *world = world_with(11, 4);
    world_run(world, LONG_MS);
    const uint32_t deleted = world->deleted;
    world_start(world, 4);
    world_settle(world);
    world_run(world, WORLD_KEEP_MS / 2);
    cr_expect_eq(world->deleted, deleted);
    world_expect_in_place(world);
    cr_expect_gt(world->deleted, deleted);
    world_destroy(world);
}

/* As after a cut-off: the member is out of the ring and comes back. */
Test(transfers, a_store_that_was_out_of_the_ring_fetches_everything_again,
     .timeout = CASE_LIMIT_S) {
    struct world *world = world_with(9, 4);
    struct store *store = &world->stores[1];
    const uint32_t fetched = store->fetched;
    cr_assert_eq(henge_node_set_ring_state(store->node, HENGE_RING_JOINING), HENGE_OK);
    world_run(world, LONG_MS);
    cr_expect_gt(store->fetched, fetched);
    cr_expect_eq(world_state(store), HENGE_RING_JOINING, "the program has said so");
    cr_assert_eq(henge_node_set_ring_state(store->node, HENGE_RING_ACTIVE), HENGE_OK);
    end(world);
}

/* Returns whether a store has died. */
static bool change(struct world *world) {
    const uint32_t index = (uint32_t)random_below(&world->random, WORLD_STORES);
    uint32_t staying = 0;
    for (uint32_t i = 0; i < WORLD_STORES; i++) {
        staying +=
            world->stores[i].node != NULL && world_state(&world->stores[i]) != HENGE_RING_DRAINING;
    }
    const bool may_go = staying > WORLD_REPLICAS + 1;
    if (world->stores[index].node == NULL) {
        world_start(world, index);
    } else if (may_go && random_below(&world->random, 2) == 0) {
        world_drain(world, index);
    } else if (may_go && world_is_settled(world)) {
        world_kill(world, index);
        return true;
    }
    return false;
}

Test(transfers, with_one_change_at_a_time_every_read_sees_every_write, .timeout = CASE_LIMIT_S,
     TIER_LONG) {
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world *world = world_with(seed, 4);
        for (int i = 0; i < CHANGES; i++) {
            change(world);
            world_run(world, DETECTION_MS);
            world_settle(world);
        }
        end(world);
    }
}

/* Members see changes that come together in different orders, so two quorums can miss each other
 * for a moment. */
Test(transfers, with_many_changes_at_once_nothing_is_lost, .timeout = CASE_LIMIT_S, TIER_LONG) {
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world *world = world_with(seed, 4);
        world->is_careful = true;
        world->copy_ms = 1000;
        for (int i = 0; i < CHANGES; i++) {
            if (change(world)) {
                world_run(world, DETECTION_MS);
            }
            world_run(world, (uint32_t)random_below(&world->random, 4000));
        }
        end(world);
    }
}
