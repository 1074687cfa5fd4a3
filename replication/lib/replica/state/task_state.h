/* task_state.h - the state of tasks/, which decides when background work runs. Its functions are in
 * tasks/tasks.h and tasks/pacer.h. Only the shard's thread may use them. */
#ifndef REPLICATION_LIB_REPLICA_STATE_TASK_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_TASK_STATE_H

#include "base/list.h"
#include "henge/replica.h"
#include "replication/lib/replica/rules/shares.h"

/* Limits the memory and the bytes per second of one kind of pages. */
struct pacer {
    struct list_link waiting; /* tasks that are due */
    double debt_bytes;        /* tasks wait while it is positive */
    double bytes_per_ns;      /* the rate at which it has been paid off since paid_ns */
    uint64_t paid_ns;
    uint64_t reserved_bytes; /* of memory, for the pages in flight */
    uint64_t largest_bytes;  /* of the recent pages */
    uint32_t pages_max;      /* in flight; 0: as many as fit */
    bool limits_rate;
};

/* The pages of copies that a shard receives and sends, and the parts of scans that it reads. */
enum pacer_kind { PACER_RECEIVING = 0, PACER_SENDING, PACER_SCANNING, PACERS };

/* A timer, or a step of background work. Embedded in its owner. */
struct task {
    struct list_link link;
    uint64_t due_ns;
    void (*run)(struct henge_shard *shard, struct task *task);
    enum task_class class;
    struct pacer *pacer; /* for which it waits once it is due, or NULL */
    uint64_t page_bytes; /* the expected size of the page that it transfers, or 0 */
    /* What that page holds of its pacer once that has admitted it. */
    uint64_t charged_bytes, reserved_bytes;
};

struct tasks {
    struct list_link scheduled; /* by due time */
    struct pacer pacers[PACERS];
    struct list_link ready[TASK_CLASSES]; /* waiting for their class's time, in order of arrival */
    bool has_waiting; /* may be true although no pacer and no class has a task or a page */
    struct shares shares;
    uint64_t background_ns; /* spent in the current poll */
    uint64_t foreground_ns; /* the rest of the last one */
};

#endif
