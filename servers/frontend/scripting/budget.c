/* budget.c - see budget.h.
 *
 * Reading a thread's CPU time takes a system call, so that is done only once in each interval of
 * real time, and most scripts end within the first one. A script therefore begins with a reading
 * that may be a little older, and is charged no more than the real time that has passed. */
#include "servers/frontend/scripting/budget.h"

#include "servers/frontend/support/clock.h"

#include <stddef.h>

enum {
    INTERVAL_NS = 25 * 1000,
    SHORT_NS = 2 * INTERVAL_NS,
    READING_AGE_NS_MAX = 1000 * 1000,
    EACH_NS_MAX = 25 * 1000 * 1000,
    ITERATION_NS_MAX = 2 * EACH_NS_MAX
};

static _Thread_local struct {
    uint64_t cpu_ns, read_ns; /* the last reading, and when it was taken */
    uint64_t charged_ns;      /* up to when the script has been charged */
    uint64_t used_ns, iteration_ns;
} budget;

void budget_begin_iteration(void) {
    budget.iteration_ns = 0;
}

void budget_begin(void) {
    budget.charged_ns = now_ns();
    budget.used_ns = 0;
    if (budget.charged_ns - budget.read_ns > READING_AGE_NS_MAX) {
        budget.cpu_ns = thread_cpu_ns();
        budget.read_ns = budget.charged_ns;
    }
}

const char *budget_check(void) {
    const uint64_t now = now_ns(), real_ns = now - budget.charged_ns;
    if (real_ns < INTERVAL_NS) {
        return NULL;
    }
    const uint64_t cpu_ns = thread_cpu_ns();
    const uint64_t spent_ns = cpu_ns - budget.cpu_ns < real_ns ? cpu_ns - budget.cpu_ns : real_ns;
    budget.cpu_ns = cpu_ns;
    budget.read_ns = budget.charged_ns = now;
    budget.used_ns += spent_ns;
    budget.iteration_ns += spent_ns;
    if (budget.used_ns > EACH_NS_MAX) {
        return "-ERR the script or block exceeded its limit of 25 ms of CPU time; nothing was changed";
    }
    if (budget.used_ns > SHORT_NS && budget.iteration_ns - budget.used_ns > ITERATION_NS_MAX) {
        return "-OVERLOADED the server is busy with other long scripts; nothing was changed";
    }
    return NULL;
}
