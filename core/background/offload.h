/* core/background/offload.h - runs work that would stall a shard, because it waits for the disk or
 * takes long, on another thread.
 *
 * A struct offload runs one job at a time, on a dedicated thread that starts on demand and exits
 * once it has been idle for a while. So a job never waits for an unrelated one: a hung disk delays
 * no failover, and neither does the resolver, on which the maintenance thread blocks. In a runtime
 * without threads, or if no thread can be started, offload_begin runs the job itself.
 *
 * A job must not call the application's log or clock, nor its allocator unless that has been
 * allowed. It may use offload_log, and make control calls.
 *
 * One thread at a time, the owner, calls these functions. Invariant: from offload_begin until
 * offload_take returns true, only the job uses its inputs and results. */
#ifndef CORE_BACKGROUND_OFFLOAD_H
#define CORE_BACKGROUND_OFFLOAD_H

#include "base/memory.h"
#include <pthread.h>

struct offload_owner {
    struct henge_runtime *runtime; /* NULL: jobs run inline */
    void (*wake)(void *context);   /* called on the job's thread when it has finished */
    void *context;
};

/* A zeroed struct is idle. Make it the first field of the job's state. */
struct offload {
    struct offload_owner owner;
    void (*run)(struct offload *offload);
    _Atomic uint32_t state;                 /* a futex */
    _Atomic uint32_t is_placed;             /* a futex: the thread has its affinity */
    const struct henge_thread_hooks *hooks; /* NULL: the thread runs none */
    bool is_pending;                        /* a job has begun, and has not been taken */
    bool has_thread;                        /* that has yet to be joined */
    uint32_t forks;                         /* registry_forks, when that thread started */
    pthread_t thread;
};

/* No job may be pending. */
void offload_begin(struct offload *offload, struct offload_owner owner,
                   void (*run)(struct offload *offload));
bool offload_has_finished(const struct offload *offload);
/* Returns true, once, when the job has finished. */
bool offload_take(struct offload *offload);
/* Waits for a pending job, and stops the thread. Call it before the node is destroyed. Returns
 * false in a forked child if a job was running at the fork: its state is then inconsistent. */
bool offload_close(struct offload *offload);

/* Lets the jobs use the runtime's allocator. If that is the application's, the thread then runs the
 * thread hooks. Call it before the first job. */
void offload_allow_allocator(struct offload *offload, const struct henge_runtime *runtime);
/* What a job uses in place of the runtime's log. */
const struct henge_log *offload_log(struct henge_runtime *runtime);

/* Starts a thread like that of a job: with normal priority, the maintenance thread's CPUs, and all
 * signals blocked. Any thread. */
bool offload_thread_create(const struct henge_runtime *runtime, pthread_t *thread_out,
                           void *(*run)(void *argument), void *argument);

/* Set by the threads that run no thread hooks. */
extern thread_local bool is_unhooked_thread;

#endif
