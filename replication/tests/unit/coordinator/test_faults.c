/* replication/tests/unit/coordinator/test_faults.c - seeded mixtures of faults and requests. The
 * invariants hold throughout, and the cluster settles by itself once the faults stop. */
#include "tests/support/tier.h"
#include "replication/tests/unit/coordinator/world.h"
#include <stdio.h>

enum { NODES = 8, FAULTS = 50 };

static uint32_t below(uint32_t limit) {
    return (uint32_t)random_below(&world.random, limit);
}

static void request_something(const struct node *node) {
    static const char *const kinds[] = {"join",  "drain", "weight",  "out", "replace",
                                        "abort", "hold",  "release", "lost"};
    const uint32_t kind = below(sizeof(kinds) / sizeof(kinds[0]));
    const uint32_t member = below(NODES);
    const uint32_t argument = kind == 2 ? '1' + below(3) : 'a' + below(NODES);
    char text[32];
    snprintf(text, sizeof(text), "%s:%c:%c", kinds[kind], (int)('a' + member), (int)argument);
    if (node->is_running) {
        change_begin(node->name[0], text, 0);
    }
}

static void disturb_member(struct node *node) {
    const char letter = node->name[0];
    switch (below(10)) {
    case 0:
        node_kill(letter);
        break;
    case 1:
        node_wipe(letter);
        node_start(letter);
        break;
    case 2:
        node->is_stalled = below(2) == 0;
        node->is_deaf = below(2) == 0;
        break;
    case 3:
        node->is_slow = !node->is_slow;
        break;
    case 4:
        node->ring_state = below(2) == 0 ? HENGE_RING_DRAINING : HENGE_RING_ACTIVE;
        break;
    case 5:
        node->weight = (uint16_t)(1 + below(3));
        break;
    case 6:
        node->store_error = below(2) == 0 ? HENGE_TIMEOUT : HENGE_OK;
        break;
    default:
        node_start(letter);
    }
}

static void disturb(void) {
    struct node *node = &world.nodes[below(NODES)];
    const uint32_t kind = below(12);
    if (kind == 0) {
        const uint32_t sides = 1 + below(3);
        for (int i = 0; i < NODES; i++) {
            world.nodes[i].side = (uint8_t)(below(2) * below(sides));
        }
    } else if (kind == 1) {
        world.store.lands_late = 25 * below(3);
        world.store.lands_unconfirmed = 25 * below(3);
    } else if (kind == 2) {
        memory_fail_after(&world.memory, below(40));
    } else if (kind < 6) {
        request_something(node);
    } else {
        disturb_member(node);
    }
    world_run(below(20) == 0 ? OUT_AFTER_MS : below(1000));
    store_land_late();
}

static void heal(void) {
    world.store.lands_late = world.store.lands_unconfirmed = 0;
    for (int i = 0; i < NODES; i++) {
        struct node *node = &world.nodes[i];
        node->side = 0;
        node->is_stalled = node->is_deaf = node->is_slow = false;
        node->store_error = HENGE_OK;
        if (!node->is_running) {
            node_start(node->name[0]);
        }
    }
}

Test(faults, the_cluster_stays_consistent_and_settles, TIER_CI) {
    uint64_t epochs = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        world_begin_managed(3 + (uint32_t)(seed % 5), seed);
        for (int i = 0; i < FAULTS; i++) {
            disturb();
        }
        heal();
        world_settle();
        epochs += world.epochs_count;
        world_end();
    }
    cr_assert(epochs > UINT64_C(20) * SEEDS, "the faults leave too little room for progress");
}
