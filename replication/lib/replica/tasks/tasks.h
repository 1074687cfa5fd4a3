/* tasks.h - runs timers, and background work within its shares of the shard's time.
 *
 *     scheduled --(due)--> waiting for its pacer, if any --> ready --(its class has time)--> run
 *
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_TASKS_TASKS_H
#define REPLICATION_LIB_REPLICA_TASKS_TASKS_H

#include "base/min_max.h"
#include "replication/lib/replica/tasks/pacer.h"

/* A request can wait for a whole scan, so those shrink while the throttle is mostly closed. */
static inline uint32_t page_scaled(const struct henge_shard *shard, uint32_t size) {
    return (uint32_t)min_of((uint64_t)(4 * background_share(shard) * size), size);
}

void tasks_init(struct henge_shard *shard);
void task_init(struct task *task, void (*run)(struct henge_shard *shard, struct task *task));
/* Schedules the task, replacing any previous time. It runs in a later call of tasks_run. If it
 * transfers a page, its pacer charges the expected size, and reserves memory until
 * pacer_release. */
void task_schedule_paced(struct henge_shard *shard, struct task *task, enum task_class class,
                         uint64_t due_ns, struct pacer *pacer, uint64_t page_bytes);
static inline void task_schedule_as(struct henge_shard *shard, struct task *task,
                                    enum task_class class, uint64_t due_ns) {
    task_schedule_paced(shard, task, class, due_ns, NULL, 0);
}
static inline void task_schedule(struct henge_shard *shard, struct task *task, uint64_t due_ns) {
    task_schedule_as(shard, task, TASK_TIMER, due_ns);
}
static inline void task_cancel(struct task *task) {
    list_remove(&task->link);
}
static inline bool task_is_scheduled(const struct task *task) {
    return !list_is_empty(&task->link);
}
/* Runs the timers that are due, and as much background work as there is time for. */
void tasks_run(struct henge_shard *shard);
/* Call this at the end of each poll. Returns when tasks_run will next have something to do. */
uint64_t tasks_end_poll(struct henge_shard *shard);

/* A task is charged for the time that it runs. These enclose other background work that occupies
 * the thread, such as a callback. slice_begin returns the time. */
uint64_t slice_begin(const struct henge_shard *shard);
void slice_charge(struct henge_shard *shard, enum task_class class, uint64_t elapsed_ns);
static inline void slice_end(struct henge_shard *shard, enum task_class class, uint64_t began_ns) {
    slice_charge(shard, class, slice_begin(shard) - began_ns);
}
/* Returns true if work that began then has used up its time, and should continue as a task. */
bool slice_is_over(struct henge_shard *shard, enum task_class class, uint64_t began_ns);

#endif
