/* tests/unit/transfers/world.h - a cluster of small stores, with real nodes in simulated time.
 *
 * Each store is the fleet's model engine. Clients write and read with quorums while stores
 * join, drain and die. What a read returns is compared with what was acknowledged. */
#ifndef TESTS_UNIT_TRANSFERS_WORLD_H
#define TESTS_UNIT_TRANSFERS_WORLD_H

#include "tools/sim/fleet/engine.h"

enum { WORLD_STORES = 9, WORLD_KEYS = 120, WORLD_REPLICAS = 3, WORLD_FETCHES = 4 };
enum { WORLD_TICK_MS = 10, WORLD_SETTLE_MS = 200, WORLD_KEEP_MS = 5000 };

struct store {
    struct machine machine;
    struct engine engine;
    struct row rows[WORLD_KEYS];
    /* For the tests. */
    const char *name;
    struct henge_node *node; /* NULL: it does not run */
    struct henge_reader *reader;
    struct henge_transfers *transfers;
    uint32_t fetched; /* events */
    bool is_stuck;    /* it fetches nothing */
};

struct world {
    struct fleet fleet;
    struct random random;
    uint64_t killed_ns; /* the last death */
    uint32_t copy_ms;   /* the longest time that a step of a transfer takes */
    bool is_careful;    /* clients pause while stores see different rings */
    uint64_t hashes[WORLD_KEYS];
    struct keyspace keys;
    uint64_t acknowledged[WORLD_KEYS]; /* records */
    uint32_t writes_sent;
    uint32_t writes, reads; /* that had a quorum */
    uint32_t deleted;       /* copies of keys */
    struct store stores[WORLD_STORES];
};

/* No store runs yet. */
struct world *world_create(uint64_t seed);
void world_destroy(struct world *world);

/* Starts a store that has no data; the ring waits until it has. */
void world_start(struct world *world, uint32_t index);
void world_kill(struct world *world, uint32_t index);
void world_drain(struct world *world, uint32_t index);

/* Lets time pass, in which stores fetch and clients write and read. A store that is drained
 * leaves.
 */
void world_run(struct world *world, uint32_t ms);
/* Runs until every key has all its copies, and all stores see the same ring. */
void world_settle(struct world *world);
bool world_is_settled(const struct world *world);

enum henge_ring_state world_state(const struct store *store);
/* The slot of `other` in the view of `store`, or HENGE_NO_SLOT. */
uint32_t world_slot(const struct store *store, const struct store *other);
uint32_t world_running(const struct world *world);
/* Each key is stored by its owners, with the acknowledged writes, and by nobody else. */
void world_expect_in_place(struct world *world);

#endif
