/* core/threads/starvation.h - detects that the calling thread is runnable, but hardly ever runs.
 *
 * The source is the scheduler's own accounting in /proc/thread-self/schedstat. Unlike a late timer,
 * it also covers threads that only wait for input, and it ignores time during which the process was
 * stopped. Without that file, nothing is detected. Only the watched thread may call these
 * functions. */
#ifndef CORE_THREADS_STARVATION_H
#define CORE_THREADS_STARVATION_H

#include "base/clock.h"
#include <stdint.h>

/* A thread is starved if, between two checks, it has waited this long for a CPU, and this many
 * times as long as it has run. Behind a real-time thread, Linux by default lets it run for 50 ms a
 * second, which is a ratio of at least 19. Sharing a CPU with a few busy threads gives far less. */
#define STARVATION_INTERVAL_NS (2 * NS_PER_S)
#define STARVATION_WAIT_NS (500 * NS_PER_MS)
enum { STARVATION_RATIO = 10 };

/* A zeroed watch is closed, and detects nothing. */
struct starvation_watch {
    bool is_open;
    int descriptor; /* kept open, because opening it costs far more than reading it */
    uint64_t checked_ns;
    uint64_t ran_ns, waited_ns; /* the thread's totals at that time */
};

void starvation_open(struct starvation_watch *watch);
void starvation_close(struct starvation_watch *watch);
/* Returns true if the thread was starved. Makes at most one system call per interval. */
bool starvation_check(struct starvation_watch *watch, uint64_t now_ns);
/* The state machine behind starvation_check, which takes the thread's totals. */
bool starvation_update(struct starvation_watch *watch, uint64_t ran_ns, uint64_t waited_ns);

#endif
