/* tasks.h - schedules background work, within budgets of time, bandwidth and memory.
 * Only the shard's thread may call these functions. */
#ifndef SERVICES_REPLICA_TASKS_TASKS_H
#define SERVICES_REPLICA_TASKS_TASKS_H

#include "services/replica/state/state.h"

static inline double background_share(const struct henge_shard *shard) {
    return throttle_share(&shard->throttle, shard->now_ns);
}

/* A request can wait for a whole page, so pages shrink while the throttle is mostly closed. */
static inline uint32_t page_scaled(const struct henge_shard *shard, uint32_t size) {
    return (uint32_t)time_earlier((uint64_t)(4 * background_share(shard) * size), size);
}

void tasks_init(struct henge_shard *shard);
void task_init(struct task *task, void (*run)(struct henge_shard *shard, struct task *task));
/* Schedules the task, replacing any previous time. It runs in a later call of tasks_run, once the
 * pacer, if any, has no debt. A task that transfers a page is then charged its expected size, and
 * reserves memory for it until pacer_release. */
void task_schedule_paced(struct henge_shard *shard, struct task *task, uint64_t due_ns,
                         struct pacer *pacer, uint64_t page_bytes);
static inline void task_schedule(struct henge_shard *shard, struct task *task, uint64_t due_ns) {
    task_schedule_paced(shard, task, due_ns, NULL, 0);
}
static inline void task_cancel(struct task *task) {
    list_remove(&task->link);
}
static inline bool task_is_scheduled(const struct task *task) {
    return !list_is_empty(&task->link);
}
/* Runs a few of the tasks that are due, unless background work must yield to requests. */
void tasks_run(struct henge_shard *shard);
/* Returns when tasks_run will next have something to do. */
uint64_t tasks_due_ns(const struct henge_shard *shard);

/* These enclose background work that occupies the thread, such as a synchronous storage call.
 * slice_end takes the result of slice_begin. */
uint64_t slice_begin(const struct henge_shard *shard);
void slice_end(struct henge_shard *shard, uint64_t began_ns);
bool slice_is_over(const struct henge_shard *shard, uint64_t began_ns);
/* For work that also occupies the disk: returns the pause that keeps it within its share. */
uint64_t slice_rest_ns(const struct henge_shard *shard, uint64_t began_ns);
/* Returns true if the poll has taken so long that background work should continue as a task. */
bool must_yield(const struct henge_shard *shard);

/* The memory for the pages in each direction, and for the requests that are waiting for one. */
static inline uint64_t background_bytes_max(const struct henge_shard *shard) {
    return shard->blocks.bytes_max / 32;
}
/* These return this shard's part of stream_bytes_per_s, and what the throttle leaves of it. */
uint64_t pacer_ceiling(const struct henge_shard *shard);
uint64_t pacer_rate(const struct henge_shard *shard);
void pacer_charge(struct henge_shard *shard, struct pacer *pacer, uint64_t bytes);
/* Replaces what the task was charged by the actual size of its page. */
void pacer_settle(struct henge_shard *shard, struct pacer *pacer, struct task *task,
                  uint64_t bytes);
/* Call this for each page that is copied. It is throttled less while its keys lack a copy. */
void pacer_note_page(struct henge_shard *shard, uint64_t hash, bool is_restore);
/* Ends the task's reservation, and refunds a page that was not settled. */
void pacer_release(struct pacer *pacer, struct task *task);

#endif
