/* core/threads/app_loop.c - see app_loop.h. */
#include "core/threads/app_loop.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "io/transport/transport.h"
#include <poll.h>
#include <unistd.h>

/* The polling interval for conditions that do not signal a descriptor. */
#define POLL_INTERVAL_NS NS_PER_MS

/* How many descriptors a thread waits on. With more loops, it polls all of them every
 * POLL_INTERVAL_NS. */
enum { DESCRIPTORS_MAX = 64 };

static thread_local struct app_loop *mine; /* started by this thread, and not stopped */
static thread_local void (*background_observer)(bool begins);

void app_loop_init(struct app_loop *loop) {
    atomic_init(&loop->descriptor, -1);
}

/* The announcement makes other threads wake the owner, even before its first round. */
enum henge_status app_loop_start(struct app_loop *loop) {
    if (!thread_adopt(loop->thread)) {
        return HENGE_SYSTEM;
    }
    const int descriptor = transport_descriptor(loop->transport);
    if (descriptor < 0) {
        return HENGE_SYSTEM;
    }
    atomic_store_explicit(&loop->descriptor, descriptor, memory_order_relaxed);
    loop->next = mine;
    mine = loop;
    waker_announce(&loop->thread->waker);
    return HENGE_OK;
}

void app_loop_end(struct app_loop *loop) {
    struct app_loop **link = &mine;
    while (*link != NULL && *link != loop) {
        link = &(*link)->next;
    }
    if (*link != NULL) {
        *link = loop->next;
    }
}

/* In a forked child the runtimes of the parent have stopped. */
static bool is_running(const struct app_loop *loop) {
    return atomic_load_explicit(&loop->thread->group->stop, memory_order_relaxed) == 0;
}

bool app_loop_is_mine(const struct app_loop *loop) {
    const struct app_loop *each = mine;
    while (each != NULL && each != loop) {
        each = each->next;
    }
    return each != NULL;
}

bool app_loop_is_foreign(const struct app_loop *loop) {
    return app_loop_descriptor(loop) >= 0 && !app_loop_is_mine(loop);
}

int app_loop_descriptor(const struct app_loop *loop) {
    return atomic_load_explicit((_Atomic int *)(uintptr_t)&loop->descriptor, memory_order_relaxed);
}

static void round_at(struct app_loop *loop, uint64_t now_ns) {
    loop->latest_ns = now_ns;
    loop->next_ns = thread_round(loop->thread, now_ns);
}

/* Keeps time monotonic: an application that reads its clock once per iteration may have blocked
 * since. */
uint64_t app_loop_poll(struct app_loop *loop, uint64_t now_ns) {
    now_ns = now_ns > loop->latest_ns ? now_ns : loop->latest_ns;
    runtime_clock_set(&loop->clock, now_ns);
    round_at(loop, now_ns);
    const uint64_t next_ns = loop->has_messenger_work ? now_ns : loop->next_ns;
    loop->has_messenger_work = false;
    return next_ns;
}

/* Returns the time until the loop is due, by its own clock. */
static uint64_t time_left(const struct app_loop *loop) {
    const uint64_t now_ns = runtime_clock_now(&loop->clock);
    if (loop->next_ns == TIME_NEVER) {
        return TIME_NEVER;
    }
    return loop->next_ns > now_ns ? loop->next_ns - now_ns : 0;
}

static void simulated_time_pass(uint64_t passed_ns) {
    for (struct app_loop *loop = mine; loop != NULL; loop = loop->next) {
        if (loop->clock.is_simulated) {
            runtime_clock_set(&loop->clock, runtime_clock_now(&loop->clock) + passed_ns);
        }
    }
}

/* Sleeps until one of this thread's loops has work, or for timeout_ns. Simulated time does not pass
 * during a sleep, but jumps to the next deadline. */
static void sleep_for_work(uint64_t timeout_ns) {
    struct pollfd descriptors[DESCRIPTORS_MAX];
    nfds_t count = 0;
    bool is_simulated = false;
    for (const struct app_loop *loop = mine; loop != NULL; loop = loop->next) {
        if (!is_running(loop)) {
            continue;
        }
        timeout_ns = min_of(timeout_ns, time_left(loop));
        is_simulated |= loop->clock.is_simulated;
        if (count == DESCRIPTORS_MAX) {
            timeout_ns = min_of(timeout_ns, POLL_INTERVAL_NS);
            break;
        }
        descriptors[count++] = (struct pollfd){.fd = app_loop_descriptor(loop), .events = POLLIN};
    }
    const bool has_limit = timeout_ns != TIME_NEVER;
    const uint64_t sleep_ns = is_simulated ? 0 : timeout_ns;
    const struct timespec limit = {.tv_sec = (time_t)(sleep_ns / NS_PER_S),
                                   .tv_nsec = (long)(sleep_ns % NS_PER_S)};
    if (ppoll(descriptors, count, has_limit ? &limit : NULL, NULL) == 0 && is_simulated) {
        simulated_time_pass(timeout_ns);
    }
}

static void work(uint64_t timeout_ns) {
    app_loop_note_background(true);
    sleep_for_work(timeout_ns);
    for (struct app_loop *loop = mine; loop != NULL; loop = loop->next) {
        if (is_running(loop)) {
            round_at(loop, runtime_clock_now(&loop->clock));
        }
    }
    app_loop_note_background(false);
}

void app_loop_wait_word(const struct app_loop *loop, _Atomic uint32_t *word) {
    if (app_loop_is_mine(loop) && is_running(loop)) {
        work(TIME_NEVER);
    } else if (mine != NULL) {
        futex_wait(word, 0, POLL_INTERVAL_NS);
        work(0);
    } else {
        futex_wait(word, 0, TIME_NEVER);
    }
}

void app_loop_pause(uint64_t timeout_ns) {
    if (mine != NULL) {
        work(timeout_ns);
    } else {
        usleep((useconds_t)(timeout_ns / NS_PER_US));
    }
}

/* The thread that holds the lock may be waiting for this one. */
void app_loop_lock(pthread_mutex_t *mutex) {
    if (mine == NULL) {
        pthread_mutex_lock(mutex);
        return;
    }
    while (pthread_mutex_trylock(mutex) != 0) {
        work(POLL_INTERVAL_NS);
    }
}

bool app_loop_owns_any(void) {
    return mine != NULL;
}

struct app_loop *app_loop_switch(struct app_loop *loops) {
    struct app_loop *previous = mine;
    mine = loops;
    return previous;
}

struct app_loop *app_loop_first(void) {
    return mine;
}

void app_loop_observe_background(void (*observer)(bool begins)) {
    background_observer = observer;
}

void app_loop_note_background(bool begins) {
    if (background_observer != NULL) {
        background_observer(begins);
    }
}
