/* pacer.h - admits the pages of background work, within budgets of bandwidth and memory.
 *
 * Debts are kept in bytes and no task is promised a time, so a new rate applies to the work that is
 * waiting. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_TASKS_PACER_H
#define REPLICATION_LIB_REPLICA_TASKS_PACER_H

#include "replication/lib/replica/state/state.h"

/* Returns the part of the budgets that requests tolerate at present. */
static inline double background_share(const struct henge_shard *shard) {
    return throttle_share(&shard->throttle, shard->now_ns);
}

/* The memory for the pages of each pacer, and for the requests that are waiting for one. */
static inline uint64_t background_bytes_max(const struct henge_shard *shard) {
    return shard->blocks.bytes_max / 32;
}

static inline struct pacer *pacer_of(struct henge_shard *shard, enum pacer_kind kind) {
    return &shard->tasks.pacers[kind];
}

/* These return this shard's part of stream_bytes_per_s, and what the throttle leaves of it. */
uint64_t pacer_ceiling(const struct henge_shard *shard);
uint64_t pacer_rate(const struct henge_shard *shard);
void pacer_charge(struct henge_shard *shard, struct pacer *pacer, uint64_t bytes);
/* Replaces what the task was charged by the actual size of its page. */
void pacer_settle(struct henge_shard *shard, struct pacer *pacer, struct task *task,
                  uint64_t bytes);
/* Ends the task's reservation, and refunds a page that was not settled. */
void pacer_release(struct pacer *pacer, struct task *task);
/* Returns the class of a page that is copied. While its keys lack a copy, that is TASK_RECOVERY,
 * and the throttle leaves more of the budget. */
enum task_class pacer_classify(struct henge_shard *shard, uint64_t hash, bool is_restore);

/* --- For tasks.c --- */

void pacers_init(struct henge_shard *shard);
/* Puts a task that is due in line for its pacer. */
void pacer_enqueue(struct task *task);
/* Removes the first task from the line, charges its page and reserves memory for it. Returns NULL
 * if there is none, or if it has to wait. */
struct task *pacer_admit(struct henge_shard *shard, struct pacer *pacer);
/* Returns when pacer_admit will next return a task. */
uint64_t pacer_due_ns(const struct henge_shard *shard, const struct pacer *pacer);

static inline bool pacer_is_idle(const struct pacer *pacer) {
    return list_is_empty(&pacer->waiting) && pacer->reserved_bytes == 0;
}

#endif
