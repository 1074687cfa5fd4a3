/* tests/sim/tombstones/store.h - a simulated store whose clients write and delete keys, and whose
 * owners drop tombstones as soon as the transfers let them. A failure ends the program. */
#ifndef TESTS_SIM_TOMBSTONES_STORE_H
#define TESTS_SIM_TOMBSTONES_STORE_H

#include "tools/sim/fleet/directories.h"
#include "tools/sim/fleet/requests.h"

constexpr uint32_t TICK_MS = 100;
constexpr uint32_t KEYS = 512;

struct member {
    struct machine machine;
    struct engine engine;
    struct row rows[KEYS];
    bool has_disk;
};

struct store_shape {
    enum fleet_kind kind;
    uint32_t founders, spares;
    uint32_t vnodes, keep_ms; /* 0: the default */
    uint32_t fetch_ms;
    uint64_t seed;
};

/* The masks have a bit for each write, as in struct row. */
struct key_state {
    uint32_t writes;
    uint64_t live, deleted, dropped;
};

struct store {
    struct fleet fleet;
    struct store_shape shape;
    struct random random;
    struct member *members;
    uint64_t hashes[KEYS];
    struct keyspace keys;
    struct key_state states[KEYS];
    uint64_t drops;
    char root[DIRECTORY_ROOT_BYTES];
};

/* Returns when all keys are settled. */
void store_create(struct store *store, struct store_shape shape);
void store_destroy(struct store *store);
[[noreturn]] void store_fail(struct store *store, const char *what, uint32_t key);

void store_start(struct store *store, uint32_t index);
void store_tick(struct store *store);
void store_await_settled(struct store *store);

/* These do nothing unless a quorum answers. The last returns whether it has dropped a tombstone. */
void store_write(struct store *store, const struct engine *via, uint32_t key);
void store_delete(struct store *store, const struct engine *via, uint32_t key);
bool store_collect(struct store *store, const struct engine *via, uint32_t key);

#endif
