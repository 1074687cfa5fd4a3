/* core/background/offload.c - see offload.h.
 *
 * All accesses to `state` are sequentially consistent, which hands the job's data back and forth.
 */
#include "core/background/offload.h"
#include "base/assert.h"
#include "core/runtime/registry.h"
#include <sched.h>
#include <signal.h>

#define LINGER_NS (10 * NS_PER_S)
#define THREAD_NAME "henge-offload"

enum {
    ALIVE = 1,  /* the thread will look at the state again; only it clears this */
    BUSY = 2,   /* set by the owner, and cleared by the thread */
    CLOSED = 4, /* set by the owner */
};

thread_local bool is_unhooked_thread;

static bool has_threads(struct offload_owner owner) {
    return owner.runtime != NULL && !runtime_has_loop(owner.runtime);
}

/* An application may prepare each thread for its allocator in a hook. */
void offload_allow_allocator(struct offload *offload, const struct henge_runtime *runtime) {
    const bool is_custom =
        runtime->memory.allocator.alloc != runtime->maintainer.memory.allocator.alloc;
    offload->hooks = is_custom ? &runtime->thread_hooks : NULL;
}

const struct henge_log *offload_log(struct henge_runtime *runtime) {
    return &runtime->maintainer.log;
}

/* --- The thread --- */

/* Returns false if the thread must exit. A signal or a late wake-up may make it exit early. */
static bool await_job(struct offload *offload) {
    uint32_t state = ALIVE;
    futex_wait(&offload->state, ALIVE, LINGER_NS);
    return !atomic_compare_exchange_strong(&offload->state, &state, 0) && (state & BUSY) != 0;
}

static void *thread_main(void *argument) {
    struct offload *offload = argument;
    const struct henge_thread_hooks *hooks = offload->hooks;
    is_unhooked_thread = hooks == NULL;
    (void)pthread_setname_np(pthread_self(), THREAD_NAME);
    if (hooks != NULL && hooks->start != NULL) {
        /* The hook may set an affinity, which must not be overwritten. */
        while (atomic_load(&offload->is_placed) == 0) {
            futex_wait(&offload->is_placed, 0, LINGER_NS);
        }
        hooks->start(hooks->context, THREAD_NAME);
    }
    while (await_job(offload)) {
        const struct offload_owner owner = offload->owner;
        offload->run(offload);
        atomic_fetch_and(&offload->state, ~(uint32_t)BUSY);
        owner.wake(owner.context);
    }
    if (hooks != NULL && hooks->stop != NULL) {
        hooks->stop(hooks->context, THREAD_NAME);
    }
    return NULL;
}

/* A shard is often pinned, and may have a real-time priority. The thread must inherit neither, or
 * it would compete with that very shard. Signals belong to the application. */
bool offload_thread_create(const struct henge_runtime *runtime, pthread_t *thread_out,
                           void *(*run)(void *argument), void *argument) {
    const cpu_set_t *cpus = &runtime->maintainer.cpus;
    sigset_t all, before;
    pthread_attr_t attributes;
    if (pthread_attr_init(&attributes) != 0) {
        return false;
    }
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int policy = sched_getscheduler(0) & ~SCHED_RESET_ON_FORK;
    const bool is_created =
        ((policy != SCHED_FIFO && policy != SCHED_RR) ||
         (pthread_attr_setinheritsched(&attributes, PTHREAD_EXPLICIT_SCHED) == 0 &&
          pthread_attr_setschedpolicy(&attributes, SCHED_OTHER) == 0)) &&
        pthread_create(thread_out, &attributes, run, argument) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attributes);
    if (is_created) {
        /* Only if necessary, because a sandbox may kill the process for this system call. */
        cpu_set_t inherited;
        if (sched_getaffinity(0, sizeof(inherited), &inherited) != 0 ||
            (CPU_COUNT(cpus) > 0 && !CPU_EQUAL(&inherited, cpus))) {
            (void)pthread_setaffinity_np(*thread_out, sizeof(*cpus), cpus);
        }
    }
    return is_created;
}

/* The child of a fork has no such thread. */
static void thread_join(struct offload *offload) {
    if (offload->has_thread && offload->forks == registry_forks()) {
        pthread_join(offload->thread, NULL);
    }
    offload->has_thread = false;
}

static bool thread_start(struct offload *offload) {
    thread_join(offload);
    atomic_store(&offload->is_placed, 0);
    offload->forks = registry_forks();
    offload->has_thread =
        offload_thread_create(offload->owner.runtime, &offload->thread, thread_main, offload);
    atomic_store(&offload->is_placed, 1);
    futex_wake_all(&offload->is_placed);
    return offload->has_thread;
}

/* --- The owner --- */

void offload_begin(struct offload *offload, struct offload_owner owner,
                   void (*run)(struct offload *offload)) {
    ASSERT(!offload->is_pending);
    offload->owner = owner;
    offload->run = run;
    offload->is_pending = true;
    if (owner.runtime == NULL) {
        run(offload);
    } else if (!has_threads(owner)) {
        app_loop_note_background(true);
        run(offload);
        app_loop_note_background(false);
    } else if ((atomic_fetch_or(&offload->state, ALIVE | BUSY) & ALIVE) != 0) {
        futex_wake_all(&offload->state);
    } else if (!thread_start(offload)) {
        atomic_store(&offload->state, 0);
        run(offload);
    }
}

bool offload_has_finished(const struct offload *offload) {
    return offload->is_pending &&
           (atomic_load((_Atomic uint32_t *)(uintptr_t)&offload->state) & BUSY) == 0;
}

bool offload_take(struct offload *offload) {
    const bool has_finished = offload_has_finished(offload);
    offload->is_pending &= !has_finished;
    return has_finished;
}

bool offload_close(struct offload *offload) {
    if (offload->has_thread) {
        atomic_fetch_or(&offload->state, CLOSED);
        futex_wake_all(&offload->state);
        thread_join(offload);
    }
    return (atomic_load(&offload->state) & BUSY) == 0;
}
