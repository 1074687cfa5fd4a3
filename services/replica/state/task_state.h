/* task_state.h - the state of tasks.c, which decides when background work runs. Its functions are
 * in tasks/tasks.h. Only the shard's thread may use them. */
#ifndef SERVICES_REPLICA_STATE_TASK_STATE_H
#define SERVICES_REPLICA_STATE_TASK_STATE_H

#include "base/list.h"
#include "henge/replica.h"

/* Limits the bytes per second and the memory of the background work in one direction. */
struct pacer {
    struct list_link waiting; /* tasks that are due, in order of arrival */
    double debt_bytes;        /* tasks wait while it is positive */
    double bytes_per_ns;      /* the rate at which it has been paid off since paid_ns */
    uint64_t paid_ns;
    uint64_t reserved_bytes; /* of memory, for the pages in flight */
    uint64_t largest_bytes;  /* of the recent pages */
};

/* A step of background work that is waiting for its time. Embedded in its owner. */
struct task {
    struct list_link link;
    uint64_t due_ns;
    void (*run)(struct henge_shard *shard, struct task *task);
    struct pacer *pacer; /* for which it waits once it is due, or NULL */
    uint64_t page_bytes; /* the expected size of the page that it transfers, or 0 */
    /* What that page holds of its pacer once the task has run. */
    uint64_t charged_bytes, reserved_bytes;
};

#endif
