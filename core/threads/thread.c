/* core/threads/thread.c - see thread.h. */
#include "core/threads/thread.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"
#include "core/threads/priority.h"
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>

enum { START_PENDING = 0, START_OK, START_FAILED };

/* Steps per thread_round. A datagram takes three: receiving it, answering it, and sending the
 * answer. */
enum { ROUND_STEPS_MAX = 8 };

static void roles_step(struct runtime_thread *thread, uint64_t now_ns) {
    for (uint32_t i = 0; i < thread->roles_count; i++) {
        const struct thread_role *role = &thread->roles[i];
        counter_add(role->steps, 1);
        role->step(role->context, now_ns);
    }
}

static uint64_t roles_deadline(const struct runtime_thread *thread) {
    uint64_t first_ns = TIME_NEVER;
    for (uint32_t i = 0; i < thread->roles_count; i++) {
        const uint64_t deadline_ns = thread->roles[i].deadline(thread->roles[i].context);
        first_ns = deadline_ns < first_ns ? deadline_ns : first_ns;
    }
    return first_ns;
}

/* Called after the thread has announced that it will sleep: see waker.h. The load of `stop` is
 * seq_cst for the same reason as the loads of the queues. Otherwise a thread could miss both the
 * stop and the wake-up that follows it. */
static bool has_input(const struct runtime_thread *thread) {
    bool has_any = atomic_load_explicit((_Atomic uint32_t *)(uintptr_t)&thread->group->stop,
                                        memory_order_seq_cst) != 0;
    for (uint32_t i = 0; !has_any && i < thread->roles_count; i++) {
        has_any = thread->roles[i].has_input(thread->roles[i].context);
    }
    return has_any;
}

static uint64_t timeout_until(uint64_t deadline_ns, uint64_t now_ns) {
    if (deadline_ns == TIME_NEVER) {
        return TIME_NEVER;
    }
    return deadline_ns > now_ns ? deadline_ns - now_ns : 0;
}

static const struct thread_role *waiting_role(const struct runtime_thread *thread) {
    const struct thread_role *first = &thread->roles[0];
    return first->wait != NULL ? first : NULL;
}

/* Waits for packets, a wake-up or the deadline. A role's `wait` is called even if there is no time
 * to sleep, because the same system call sends what was written. */
static void wait_for_work(struct runtime_thread *thread, uint64_t now_ns) {
    const struct thread_role *role = waiting_role(thread);
    uint64_t timeout_ns = 0;
    waker_announce(&thread->waker);
    if (!has_input(thread)) {
        timeout_ns = timeout_until(roles_deadline(thread), now_ns);
    }
    if (role != NULL) {
        role->wait(role->context, now_ns, timeout_ns);
    } else if (timeout_ns > 0) {
        waker_sleep(&thread->waker, timeout_ns);
    }
    waker_awake(&thread->waker);
}

/* The sleep announcement stays in effect on return, so that any thread that adds work wakes this
 * one. */
uint64_t thread_round(struct runtime_thread *thread, uint64_t now_ns) {
    const struct thread_role *role = waiting_role(thread);
    uint64_t next_ns = now_ns;
    for (int i = 0; i < ROUND_STEPS_MAX && next_ns <= now_ns; i++) {
        waker_awake(&thread->waker);
        roles_step(thread, now_ns);
        role->wait(role->context, now_ns, 0);
        waker_announce(&thread->waker);
        next_ns = has_input(thread)
                      ? now_ns
                      : time_earlier(roles_deadline(thread), role->due(role->context));
    }
    return next_ns > now_ns ? next_ns : now_ns;
}

bool thread_adopt(struct runtime_thread *thread) {
    const struct thread_role *role = waiting_role(thread);
    return role == NULL || role->begin(role->context);
}

/* A seccomp filter that forbids pinning, such as systemd's ~@resources, also forbids sched_setattr,
 * and may kill the process for it. `affinity = none` has to be safe there. */
static bool may_tune_scheduling(const struct thread_affinity *affinity) {
    const bool is_placed = affinity->cpu >= 0 || CPU_COUNT(&affinity->allowed) > 0;
    return is_placed || prctl(PR_GET_SECCOMP) <= 0;
}

static bool thread_begin(struct runtime_thread *thread) {
    const struct thread_group *group = thread->group;
    pthread_setname_np(pthread_self(), thread->name); /* naming another thread would need /proc */
    if (!affinity_begin(&thread->affinity)) {
        log_write(group->log, HENGE_LOG_WARN, "%s: cannot be pinned to CPU %d", thread->name,
                  thread->affinity.cpu);
    }
    if (may_tune_scheduling(&thread->affinity)) {
        time_slice_shorten();
    }
    if (group->realtime_priority > 0 && !priority_set_realtime(group->realtime_priority)) {
        log_write(group->log, HENGE_LOG_WARN,
                  "%s: cannot apply realtime_priority, so the thread runs at normal priority; the "
                  "process needs CAP_SYS_NICE, or LimitRTPRIO=%u in its systemd unit",
                  thread->name, group->realtime_priority);
    }
    if (group->hooks->start != NULL) {
        group->hooks->start(group->hooks->context, thread->name);
    }
    return thread_adopt(thread);
}

static void *thread_main(void *argument) {
    struct runtime_thread *thread = argument;
    const struct thread_group *group = thread->group;
    const bool is_good = thread_begin(thread), has_others = group->count > 1;
    uint64_t slice_checked_ns = 0;
    /* Release: pairs with thread_start, whose caller may use what thread_begin has created. */
    atomic_store_explicit(&thread->start_state, is_good ? START_OK : START_FAILED,
                          memory_order_release);
    futex_wake_all(&thread->start_state);
    /* Acquire: pairs with the store in threads_stop. */
    while (is_good && atomic_load_explicit(&thread->group->stop, memory_order_acquire) == 0) {
        const uint64_t now_ns = clock_monotonic_ns();
        if (affinity_adapt(&thread->affinity, now_ns)) {
            log_write(group->log, HENGE_LOG_DEBUG,
                      "%s: leaving CPU %d, where other work starves it", thread->name,
                      thread->affinity.cpu);
        }
        roles_step(thread, now_ns);
        if (has_others) { /* a flood keeps io busy, and the detector may wait for its CPU */
            (void)time_slice_check(&slice_checked_ns, now_ns);
        }
        wait_for_work(thread, now_ns);
    }
    affinity_end(&thread->affinity);
    if (group->hooks->stop != NULL) {
        group->hooks->stop(group->hooks->context, thread->name);
    }
    return NULL;
}

struct runtime_thread *thread_add(struct thread_group *group, const char *name,
                                  struct transport *transport) {
    ASSERT(group->count < THREADS_MAX);
    struct runtime_thread *thread = &group->threads[group->count++];
    thread->group = group;
    snprintf(thread->name, sizeof(thread->name), "%s", name);
    waker_init(&thread->waker, transport);
    return thread;
}

void thread_add_role(struct runtime_thread *thread, const struct thread_role *role) {
    ASSERT(thread->roles_count < THREAD_ROLES_MAX);
    ASSERT(role->wait == NULL || thread->roles_count == 0); /* waiting_role */
    thread->roles[thread->roles_count++] = *role;
}

/* The thread inherits a mask with all signals blocked, because they belong to the application. */
static bool thread_start(struct runtime_thread *thread) {
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    atomic_store_explicit(&thread->start_state, START_PENDING, memory_order_relaxed);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    thread->is_started = pthread_create(&thread->thread, NULL, thread_main, thread) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!thread->is_started) {
        return false;
    }
    uint32_t state;
    /* Acquire: pairs with the release store in thread_main. */
    while ((state = atomic_load_explicit(&thread->start_state, memory_order_acquire)) ==
           START_PENDING) {
        futex_wait(&thread->start_state, START_PENDING, TIME_NEVER);
    }
    return state == START_OK;
}

enum henge_status threads_start(struct thread_group *group) {
    for (uint32_t index = 0; index < group->count; index++) {
        if (!thread_start(&group->threads[index])) {
            return HENGE_SYSTEM;
        }
    }
    return HENGE_OK;
}

void threads_stop(struct thread_group *group) {
    /* seq_cst: pairs with the load in has_input. */
    atomic_store_explicit(&group->stop, 1, memory_order_seq_cst);
    for (uint32_t index = 0; index < group->count; index++) {
        struct runtime_thread *thread = &group->threads[index];
        if (thread->is_started) {
            waker_wake(&thread->waker);
            pthread_join(thread->thread, NULL);
            thread->is_started = false;
        }
    }
}
