/* replication/lib/replica/check/world.h - the state shared by the parts of henge_storage_simulate.
 *
 *     simulate.c   members, faults and the main loop
 *     clients.c    random operations, and their history
 *     history.c    the model that the history is checked against
 *     disk.c       delays a shard's storage calls, and loses its unsynced writes
 *
 * The network, the topology store and the linearizability checker are in services/simulation.
 * Everything runs on the calling thread, and takes its randomness from the seed. */
#ifndef REPLICATION_LIB_REPLICA_CHECK_WORLD_H
#define REPLICATION_LIB_REPLICA_CHECK_WORLD_H

#include "base/hash.h"
#include "base/random.h"
#include "replication/lib/replica/check/driver.h"

enum { TICK_MS = 10 };

struct world {
    struct henge_storage_check check;
    struct henge_simulation options;
    struct henge_simulation_stats stats;
    struct henge_log log;
    struct random random;
    struct arena arena;
    uint64_t now_ms;
    bool allows_expiry;          /* the engine does */
    char problem[PROBLEM_BYTES]; /* the first one, which ends the run */
};

static inline uint64_t world_wall_ms(const struct world *world) {
    return UINT64_C(1600000000000) + world->now_ms;
}

static inline uint32_t world_draw(struct world *world, uint32_t limit) {
    return (uint32_t)random_below(&world->random, limit);
}

static inline void world_trace(struct world *world, uint64_t event) {
    world->stats.trace = hash64_pair(hash64_pair(world->stats.trace, world->now_ms), event);
}

__attribute__((format(printf, 2, 3))) void world_fail(struct world *world, const char *format, ...);
/* Logs an event, and adds it to the trace. */
__attribute__((format(printf, 2, 3))) void world_note(struct world *world, const char *format, ...);
void world_log(void *world, enum henge_log_level level, const char *line);

#endif
