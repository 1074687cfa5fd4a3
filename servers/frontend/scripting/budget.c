/* budget.c - see budget.h. Reading a thread's CPU time takes a system call, so that is done only
 * once in each interval of real time. Most scripts end within the first one. */
#include "servers/frontend/scripting/budget.h"

#include "servers/frontend/support/clock.h"

#include <stddef.h>

enum {
    INTERVAL_NS = 25 * 1000,
    SHORT_NS = 2 * INTERVAL_NS,
    EACH_NS_MAX = 25 * 1000 * 1000,
    ITERATION_NS_MAX = 2 * EACH_NS_MAX
};

static _Thread_local struct {
    uint64_t due_ns; /* when to read the CPU time; 0 before the first check */
    uint64_t cpu_ns; /* the last reading, or 0 */
    uint64_t used_ns, iteration_ns;
} budget;

void budget_begin_iteration(void) {
    budget.iteration_ns = 0;
}

void budget_begin(void) {
    budget.due_ns = budget.cpu_ns = budget.used_ns = 0;
}

const char *budget_check(void) {
    const uint64_t now = now_ns();
    if (now < budget.due_ns) {
        return NULL;
    }
    if (budget.due_ns != 0) {
        const uint64_t cpu_ns = thread_cpu_ns();
        const uint64_t spent_ns = budget.cpu_ns != 0 ? cpu_ns - budget.cpu_ns : 0;
        budget.cpu_ns = cpu_ns;
        budget.used_ns += spent_ns;
        budget.iteration_ns += spent_ns;
    }
    budget.due_ns = now + INTERVAL_NS;
    if (budget.used_ns > EACH_NS_MAX) {
        return "-ERR the script or block exceeded its limit of 25 ms of CPU time; nothing was changed";
    }
    if (budget.used_ns > SHORT_NS && budget.iteration_ns - budget.used_ns > ITERATION_NS_MAX) {
        return "-OVERLOADED the server is busy with other long scripts; nothing was changed";
    }
    return NULL;
}
