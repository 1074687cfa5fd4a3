/* bench/transfers/engine.h - the storage engine on one member. It has three replicas and quorum
 * writes, follows docs/storage-engines.md, and has no anti-entropy that could hide a mistake.
 *
 * The keys are evenly spaced, so that a range is a run of keys, and a value is only its version.
 * A fetch takes one tick. One thread. */
#ifndef BENCH_TRANSFERS_ENGINE_H
#define BENCH_TRANSFERS_ENGINE_H

#include "henge/fetch.h"
#include "henge/henge.h"

enum { ENGINE_REPLICAS = 3, ENGINE_QUORUM = 2, ENGINE_FETCHES_MAX = 8 };

struct engine {
    /* The disk. */
    uint32_t keys;
    uint32_t *versions; /* by key; 0: it is not stored here */

    /* The process. */
    struct henge_reader *reader;
    struct henge_transfers *transfers; /* NULL: it is not running */
    uint32_t fetches_count;
    struct henge_fetch fetches[ENGINE_FETCHES_MAX];
    bool is_drained;
};

/* Returns the engine of the member in this slot of the view, whether or not it is running. */
typedef struct engine *engine_finder(const struct henge_view *view, uint32_t slot);

/* Starts with an empty disk if it has none. The node and the reader must outlive the engine. */
void engine_start(struct engine *engine, struct henge_node *node, struct henge_reader *reader,
                  uint32_t keys);
void engine_stop(struct engine *engine);
void engine_erase(struct engine *engine);
/* Polls the transfers, and carries out their events. Returns the number of new fetches. */
uint32_t engine_step(struct engine *engine, uint64_t now_ns, engine_finder *find);

/* Whether it answers clients. */
bool engine_serves(const struct engine *engine);

static inline uint64_t key_hash(uint32_t key, uint32_t keys) {
    return UINT64_MAX / keys * key;
}

#endif
