/* load.h - measures what henge/load.h reports. Only the shard's thread may call these functions,
 * unless noted. They never affect an operation, and do no storage I/O before henge_load_get.
 *
 * A poll may block in the storage, so its own time would make such operations look instant. A clock
 * reading for each one would be too expensive. Completed operations therefore wait in a short list,
 * and share the next reading. */
#ifndef REPLICATION_LIB_REPLICA_LOAD_LOAD_H
#define REPLICATION_LIB_REPLICA_LOAD_LOAD_H

#include "replication/lib/replica/state/fence.h"
#include "replication/lib/replica/storage/engine.h"
#include "replication/lib/replica/tasks/tasks.h"

/* --- latency.c --- */

/* The class of an operation is its enum henge_load_kind, plus one or more of these. */
enum {
    LOAD_SUBMITTED = HENGE_LOAD_KINDS_MAX,
    LOAD_EXECUTED = 2 * HENGE_LOAD_KINDS_MAX,
    LOAD_FAILED = 4 * HENGE_LOAD_KINDS_MAX
};

/* Reads the clock, and moves the list to the histograms. */
void latency_flush_runs(struct henge_shard *shard);

/* Call this after each step of a poll that may complete operations. */
static inline void latency_flush(struct henge_shard *shard) {
    if (shard->load.runs_count > 0) {
        latency_flush_runs(shard);
    }
}

static inline void latency_note(struct henge_shard *shard, uint32_t class, uint64_t began_ns) {
    struct shard_load *load = &shard->load;
    struct load_run *last = &load->runs[load->runs_count - (load->runs_count > 0)];
    if (load->runs_count > 0 && last->began_ns == began_ns && last->class == class) {
        last->count++;
        return;
    }
    if (load->runs_count == LOAD_RUNS_MAX) {
        latency_flush_runs(shard);
    }
    load->runs[load->runs_count++] = (struct load_run){began_ns, class, 1};
}

/* --- hot_keys.c --- */

void hot_keys_sample(struct henge_shard *shard, struct key key, bool is_write);

/* Call this for each operation that the shard has executed as the key's primary. */
static inline void hot_keys_note(struct henge_shard *shard, struct key key, bool is_write) {
    if (shard->load.hot.countdown-- == 0) {
        hot_keys_sample(shard, key, is_write);
    }
}

/* Adds the shard's hot keys to those in `load`, of which the hottest remain. Any thread. */
void hot_keys_collect(const struct henge_shard *shard, uint64_t now_ns, struct henge_load *load);

/* --- key_count.c --- */

/* Returns false if out of memory. key_count_free may be called even then. */
bool key_count_create(struct henge_shard *shard);
void key_count_step(struct henge_shard *shard);
void key_count_free(struct henge_shard *shard);
/* Adds the shard's keys to those in `load`, and starts counting if it has not yet. Any thread. */
void key_count_collect(struct henge_shard *shard, struct henge_load *load);

/* --- load.c; the thread that creates or destroys the replica --- */

/* henge_load_get finds the replica between these two calls. */
void load_open(struct henge_replica *replica);
void load_close(struct henge_replica *replica);

#endif
