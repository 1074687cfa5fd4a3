/* tools/sim/history/store/engine.h - the storage engine in one simulated process. It moves data as
 * docs/transfers.md prescribes, and has no anti-entropy that could hide a mistake.
 *
 * A key's value is the set of its writes, one bit each, and copies merge by union. So a later write
 * never hides the loss of an earlier one. The values are a file in the data directory, and every
 * write is durable once it is accepted. One thread. */
#ifndef TOOLS_SIM_HISTORY_STORE_ENGINE_H
#define TOOLS_SIM_HISTORY_STORE_ENGINE_H

#include "base/random.h"
#include "henge/transfers.h"
#include "tools/sim/history/fleet/fleet.h"

enum { STORE_KEYS = 64, STORE_REPLICAS = 3, STORE_QUORUM = 2, ENGINE_FETCHES_MAX = 8 };

struct fetch {
    uint64_t id, due_ns;
    bool is_read; /* `values` are in transit, and arrive at due_ns */
    uint64_t values[STORE_KEYS];
};

struct engine {
    struct machine *machine;
    struct random random;
    struct henge_events *events;
    struct henge_transfers *transfers; /* NULL until it has joined and loaded its data */
    uint64_t due_ns;                   /* of the transfers, or of their creation */
    uint32_t fetch_ms;                 /* the longest that one fetch takes */
    uint32_t fetches_count;
    struct fetch fetches[ENGINE_FETCHES_MAX];
    uint64_t values[STORE_KEYS];
    uint64_t arrivals;
    bool is_new; /* it has found no file */
    bool is_drained, has_lost_name;
};

/* The callbacks of struct fleet_application. */
struct engine *engine_start(struct machine *machine, uint64_t seed, uint32_t fetch_ms);
uint64_t engine_poll(struct machine *machine);
void engine_stop(struct machine *machine);

/* Returns the engine that answers `from` for the member in this slot of its view, or NULL. */
struct engine *engine_reach(const struct engine *from, const struct henge_view *view,
                            uint32_t slot);

static inline bool engine_is_open(const struct engine *engine) {
    return engine != NULL && engine->transfers != NULL && !engine->has_lost_name;
}

/* The keys are evenly spaced. */
static inline uint64_t key_hash(uint32_t key) {
    return UINT64_MAX / STORE_KEYS * key + 1;
}

static inline bool engine_has(const struct engine *engine, uint32_t key) {
    return henge_transfers_has(engine->transfers, key_hash(key) - 1, key_hash(key));
}

#endif
