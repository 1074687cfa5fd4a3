/* core/threads/thread.h - the threads of a runtime, and the loop that each of them runs:
 *
 *     step each role; sleep until a role has input, until its deadline, or until the runtime stops
 *
 * With `threads = 0`, the application runs a single such loop: see app_loop.h.
 *
 * A thread knows a role only through struct thread_role. Whatever is set before threads_start is
 * constant afterwards. */
#ifndef CORE_THREADS_THREAD_H
#define CORE_THREADS_THREAD_H

#include "core/node/counters.h"
#include "core/threads/affinity.h"
#include "core/threads/waker.h"
#include "henge/runtime.h"
#include <pthread.h>

enum { THREADS_MAX = 3, THREAD_ROLES_MAX = 3 };

struct thread_role {
    void *context;
    void (*step)(void *context, uint64_t now_ns);
    uint64_t (*deadline)(const void *context); /* TIME_NEVER: none */
    bool (*has_input)(const void *context);
    /* Set only for the role that waits for packets. */
    /* Runs on the thread before the first step; false: it cannot start. */
    bool (*begin)(void *context);
    void (*wait)(void *context, uint64_t now_ns, uint64_t timeout_ns);
    uint64_t (*due)(void *context); /* when to call a non-blocking `wait` again; 0: now */
    counter *steps;                 /* counts the steps */
};

struct runtime_thread {
    struct waker waker; /* any thread */
    struct thread_group *group;
    char name[16];
    struct thread_role roles[THREAD_ROLES_MAX]; /* in the order of their steps */
    uint32_t roles_count;
    struct thread_affinity affinity; /* owned by this thread once it has started */
    pthread_t thread; /* owned by the thread that starts and stops the group, like `is_started` */
    bool is_started;
    _Atomic uint32_t start_state; /* START_* in thread.c */
};

struct thread_group {
    struct runtime_thread threads[THREADS_MAX];
    uint32_t count;
    uint32_t realtime_priority; /* 0: none */
    const struct henge_log *log;
    const struct henge_thread_hooks *hooks;
    _Atomic uint32_t stop; /* nonzero: the threads must exit */
};

/* Adds a thread that sleeps in `transport`, or on a futex if that is NULL. */
struct runtime_thread *thread_add(struct thread_group *group, const char *name,
                                  struct transport *transport);
void thread_add_role(struct runtime_thread *thread, const struct thread_role *role);
/* Starts all threads, and waits until each is in its loop. After a failure, some may be running, so
 * call threads_stop. */
enum henge_status threads_start(struct thread_group *group);
void threads_stop(struct thread_group *group);

/* Starts the roles of a thread that the application runs (app_loop.h). */
bool thread_adopt(struct runtime_thread *thread);
/* Does the pending work without sleeping. Returns when to call it again: now_ns if work remains,
 * and TIME_NEVER if nothing is due. */
uint64_t thread_round(struct runtime_thread *thread, uint64_t now_ns);

#endif
