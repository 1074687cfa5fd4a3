/* budget.c - see budget.h.
 *
 * Reading a thread's CPU time takes a system call, so that is done only once in each interval of
 * real time, and most scripts end within the first one. A script therefore begins with a reading
 * that may be a little older, and is charged no more than the real time that has passed. */
#include "replication/servers/frontend/scripting/budget.h"

#include "replication/servers/frontend/support/clock.h"

#include <stddef.h>

enum { INTERVAL_NS = 25 * 1000, READING_AGE_NS_MAX = 1000 * 1000, EACH_NS_MAX = 25 * 1000 * 1000 };

static thread_local struct {
    uint64_t cpu_ns, read_ns; /* the last reading, and when it was taken */
    uint64_t charged_ns;      /* up to when the script has been charged */
    uint64_t used_ns;
} budget;

void budget_begin(void) {
    budget.charged_ns = now_ns();
    budget.used_ns = 0;
    if (budget.charged_ns - budget.read_ns > READING_AGE_NS_MAX) {
        budget.cpu_ns = thread_cpu_ns();
        budget.read_ns = budget.charged_ns;
    }
}

/* Returns the time that the script has used. */
static uint64_t charge(void) {
    const uint64_t now = now_ns(), real_ns = now - budget.charged_ns;
    if (real_ns < INTERVAL_NS) {
        return budget.used_ns + real_ns;
    }
    const uint64_t cpu_ns = thread_cpu_ns();
    const uint64_t spent_ns = cpu_ns - budget.cpu_ns < real_ns ? cpu_ns - budget.cpu_ns : real_ns;
    budget.cpu_ns = cpu_ns;
    budget.read_ns = budget.charged_ns = now;
    budget.used_ns += spent_ns;
    return budget.used_ns;
}

uint64_t budget_end(void) {
    return charge();
}

const char *budget_check(void) {
    if (charge() > EACH_NS_MAX) {
        return "-ERR the script or block exceeded its limit of 25 ms of CPU time; nothing was changed";
    }
    return NULL;
}
