/* core/threads/priority.c - see priority.h. */
#include "core/threads/priority.h"
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The kernel's struct sched_attr. Its header conflicts with sched.h, and older versions of glibc
 * have no wrappers for the two system calls. */
struct attributes {
    uint32_t size_bytes;
    uint32_t policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns; /* SCHED_OTHER: the slice */
    uint64_t deadline_ns;
    uint64_t period_ns;
};

static bool attributes_get(struct attributes *attributes) {
    return syscall(SYS_sched_getattr, 0, attributes, sizeof(*attributes), 0) == 0 &&
           attributes->policy == SCHED_OTHER;
}

void time_slice_shorten(void) {
    struct attributes attributes = {0};
    if (attributes_get(&attributes)) {
        attributes.size_bytes = sizeof(attributes);
        attributes.runtime_ns = TIME_SLICE_NS;
        (void)syscall(SYS_sched_setattr, 0, &attributes, 0);
    }
}

uint64_t time_slice_get(void) {
    struct attributes attributes = {0};
    return attributes_get(&attributes) ? attributes.runtime_ns : 0;
}

/* To report a thread's CPU time, the kernel updates its scheduler accounting, as a tick does.
 * Unlike sched_yield, that gives up no CPU time to other busy threads. */
bool time_slice_check(uint64_t *last_ns, uint64_t now_ns) {
    if (now_ns - *last_ns < TIME_SLICE_NS / 4) {
        return false;
    }
    *last_ns = now_ns;
    (void)clock_thread_cpu_ns();
    return true;
}

bool priority_set_realtime(uint32_t priority) {
    const struct attributes attributes = {
        .size_bytes = sizeof(attributes), .policy = SCHED_RR, .priority = priority};
    return syscall(SYS_sched_setattr, 0, &attributes, 0) == 0;
}
