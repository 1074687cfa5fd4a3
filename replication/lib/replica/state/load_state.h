/* load_state.h - the state of load/load.h, which state.h embeds.
 *
 * Only the shard's thread writes it. Other threads read the counters. */
#ifndef REPLICATION_LIB_REPLICA_STATE_LOAD_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_LOAD_STATE_H

#include "core/diagnostics/durations.h"
#include "henge/load.h"

enum { LOAD_RUNS_MAX = 64, HOT_CANDIDATES = 64 };

/* Consecutive operations that have completed, and that differ in nothing that is measured. */
struct load_run {
    uint64_t began_ns;
    uint32_t class; /* see load.h */
    uint32_t count;
};

struct hot_candidate {
    uint64_t operations, writes; /* since it became a candidate */
    uint64_t key_bytes;
    uint8_t key[HENGE_HOT_KEY_BYTES];
};

struct hot_keys {
    uint32_t countdown; /* operations until the next sample */

    /* The current window. Each sample stands for `stride` operations. */
    uint32_t stride, samples;
    uint64_t began_ns, operations, random;
    uint64_t hashes[HOT_CANDIDATES], bounds[HOT_CANDIDATES];
    struct hot_candidate candidates[HOT_CANDIDATES];

    /* The result of the last one, under a sequence lock. */
    counter sequence, published_ns;
    counter published[HENGE_HOT_KEYS_MAX * COUNTERS_OF(struct henge_hot_key)];
};

struct shard_load {
    uint32_t runs_count;
    struct load_run runs[LOAD_RUNS_MAX]; /* that await the next reading of the clock */
    struct durations submitted[HENGE_LOAD_KINDS_MAX], executed[HENGE_LOAD_KINDS_MAX];
    counter submitted_failures[HENGE_LOAD_KINDS_MAX], executed_failures[HENGE_LOAD_KINDS_MAX];
    counter read_bytes, written_bytes;
    struct hot_keys hot;
    struct key_counter *keys;
};

#endif
