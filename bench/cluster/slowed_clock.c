/* bench/cluster/slowed_clock.c - see slowed_clock.h.
 *
 * The time is min(real time - lag, limit). A pacer thread samples the state of the watched threads,
 * raises the limit, and adds the time spent at the limit to the lag. If the pacer itself gets no
 * CPU, the clock stops at the limit. */
#include "bench/cluster/slowed_clock.h"
#include "base/assert.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    WATCHED_MAX = 256,
    SAMPLE_INTERVAL_US = 2000,
    /* The least advance per sample. A thread whose deadline is just beyond the limit sleeps too
     * briefly to be seen idle, and would otherwise stop the clock forever. */
    CREEP_NS = 1000,
    PATH_BYTES = 64,
    STAT_PREFIX_BYTES = 64 /* covers "tid (name) state" */
};

struct watched_thread {
    pid_t id;
    bool has_exited;
    int stat_file;    /* opened by the pacer, as a runtime may have a separate descriptor table */
    uint64_t idle_ns; /* when it was last seen idle */
};

static struct {
    pthread_mutex_t lock;
    struct watched_thread threads[WATCHED_MAX];
    uint32_t count;
} watched = {.lock = PTHREAD_MUTEX_INITIALIZER};

static struct {
    _Atomic bool has_started, is_active, is_held;
    _Atomic uint64_t lag_ns, limit_ns; /* written by the pacer, in this order */
    /* Fixed distances from the monotonic clock, so that a wait looks like neither a suspended
     * machine nor a step of the wall clock. */
    uint64_t boot_offset_ns, wall_offset_ns;
    pthread_t pacer;
    _Atomic uint64_t pacer_cpu_ns;
} slowed;

/* Reading the clock. */

int kernel_clock_gettime(clockid_t id, struct timespec *out) __asm__("__real_clock_gettime");
int slowed_clock_gettime(clockid_t id, struct timespec *out) __asm__("__wrap_clock_gettime");

static uint64_t kernel_ns(clockid_t id) {
    struct timespec time = {0, 0};
    (void)kernel_clock_gettime(id, &time);
    return (uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_nsec;
}

uint64_t real_clock_ns(void) {
    return kernel_ns(CLOCK_MONOTONIC);
}

uint64_t real_boot_clock_ns(void) {
    return kernel_ns(CLOCK_BOOTTIME);
}

/* The limit is loaded first, because a new limit with the previous lag would overshoot. */
static uint64_t slowed_ns(void) {
    const uint64_t limit_ns = slowed.limit_ns;
    const uint64_t lag_ns = slowed.lag_ns;
    return time_earlier(real_clock_ns() - lag_ns, limit_ns);
}

__attribute__((used)) int slowed_clock_gettime(clockid_t id, struct timespec *out) {
    uint64_t now_ns;
    if (!slowed.has_started) {
        return kernel_clock_gettime(id, out);
    }
    switch (id) {
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_COARSE:
        now_ns = slowed_ns();
        break;
    case CLOCK_BOOTTIME:
        now_ns = slowed_ns() + slowed.boot_offset_ns;
        break;
    case CLOCK_REALTIME:
        now_ns = slowed_ns() + slowed.wall_offset_ns;
        break;
    default:
        return kernel_clock_gettime(id, out);
    }
    out->tv_sec = (time_t)(now_ns / NS_PER_S);
    out->tv_nsec = (long)(now_ns % NS_PER_S);
    return 0;
}

/* Watching threads. */

static void thread_started(void *context, const char *name) {
    (void)context, (void)name;
    pthread_mutex_lock(&watched.lock);
    if (slowed.is_active) {
        ASSERT(watched.count < WATCHED_MAX);
        watched.threads[watched.count++] =
            (struct watched_thread){.id = gettid(), .stat_file = -1, .idle_ns = slowed_ns()};
    }
    pthread_mutex_unlock(&watched.lock);
}

static void thread_exiting(void *context, const char *name) {
    const pid_t id = gettid();
    (void)context, (void)name;
    pthread_mutex_lock(&watched.lock);
    for (uint32_t i = 0; i < watched.count; i++) {
        watched.threads[i].has_exited |= watched.threads[i].id == id;
    }
    pthread_mutex_unlock(&watched.lock);
}

const struct henge_thread_hooks slowed_clock_hooks = {
    .size_bytes = sizeof(slowed_clock_hooks), .start = thread_started, .stop = thread_exiting};

static int stat_open(pid_t id) {
    char path[PATH_BYTES];
    snprintf(path, sizeof(path), "/proc/self/task/%d/stat", (int)id);
    return open(path, O_RDONLY | O_CLOEXEC);
}

/* Only an interruptible sleep counts: see proc_pid_stat(5). */
static bool is_idle(struct watched_thread *thread) {
    char text[STAT_PREFIX_BYTES] = "";
    if (thread->stat_file < 0) {
        thread->stat_file = stat_open(thread->id);
    }
    return pread(thread->stat_file, text, sizeof(text) - 1, 0) > 0 && strstr(text, ") S ") != NULL;
}

/* Returns the latest time since which every watched thread has been seen idle. */
static uint64_t threads_sample(void) {
    const uint64_t now_ns = slowed_ns();
    uint64_t oldest_ns = now_ns;
    pthread_mutex_lock(&watched.lock);
    for (uint32_t i = 0; i < watched.count; i++) {
        struct watched_thread *thread = &watched.threads[i];
        /* While the clock waits, only the threads that it is waiting for need to be sampled. */
        const bool is_due = now_ns >= thread->idle_ns + SAMPLE_INTERVAL_US * NS_PER_US;
        if (thread->has_exited || (is_due && is_idle(thread))) {
            thread->idle_ns = now_ns;
        }
        oldest_ns = time_earlier(oldest_ns, thread->idle_ns);
    }
    pthread_mutex_unlock(&watched.lock);
    return oldest_ns;
}

/* The pacer. */

static void limit_raise(uint64_t limit_ns) {
    const uint64_t real_ns = real_clock_ns();
    if (real_ns - slowed.lag_ns > slowed.limit_ns) {
        slowed.lag_ns = real_ns - slowed.limit_ns;
    }
    slowed.limit_ns = time_later(limit_ns, slowed.limit_ns + CREEP_NS);
}

static void *pace(void *unused) {
    pthread_setname_np(pthread_self(), "bench-clock");
    while (slowed.is_active) {
        limit_raise(slowed.is_held ? 0 : threads_sample() + SLOWED_CLOCK_LEAD_NS);
        slowed.pacer_cpu_ns = kernel_ns(CLOCK_THREAD_CPUTIME_ID);
        usleep(SAMPLE_INTERVAL_US);
    }
    limit_raise(TIME_NEVER);
    return unused;
}

int slowed_clock_start(void) {
    const int own_stat = stat_open(gettid());
    if (own_stat < 0) {
        return errno; /* without /proc, no thread would ever be seen idle */
    }
    close(own_stat);
    const uint64_t now_ns = real_clock_ns();
    slowed.boot_offset_ns = kernel_ns(CLOCK_BOOTTIME) - now_ns;
    slowed.wall_offset_ns = kernel_ns(CLOCK_REALTIME) - now_ns;
    slowed.limit_ns = now_ns;
    slowed.has_started = slowed.is_active = true;
    const int error = pthread_create(&slowed.pacer, NULL, pace, NULL);
    if (error != 0) {
        slowed.has_started = slowed.is_active = false;
    }
    return error;
}

void slowed_clock_stop(void) {
    if (!atomic_exchange(&slowed.is_active, false)) {
        return;
    }
    pthread_join(slowed.pacer, NULL);
    pthread_mutex_lock(&watched.lock);
    for (uint32_t i = 0; i < watched.count; i++) {
        if (watched.threads[i].stat_file >= 0) {
            close(watched.threads[i].stat_file);
        }
    }
    watched.count = 0;
    pthread_mutex_unlock(&watched.lock);
}

bool slowed_clock_is_active(void) {
    return slowed.is_active;
}

uint64_t slowed_clock_cpu_ns(void) {
    return slowed.pacer_cpu_ns;
}

void slowed_clock_hold(bool is_held) {
    slowed.is_held = is_held;
}
