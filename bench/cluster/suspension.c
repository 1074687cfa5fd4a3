/* bench/cluster/suspension.c - see suspension.h. */
#include "bench/cluster/suspension.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/slowed_clock.h"
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    INTERVAL_MS = 50,
    LATENESS_MAX_MS = 150, /* ordinary jitter, even in a virtual machine, stays below this */
    SCHEDSTAT_BYTES = 96
};

/* The monitor updates suspended_ns before checked_ns. */
static struct {
    _Atomic uint64_t checked_ns; /* 0: not started */
    _Atomic uint64_t suspended_ns, cpu_ns;
} monitor;

/* For how long the thread has waited for a CPU, or 0 if the kernel cannot tell. */
static uint64_t waiting_ns(int schedstat) {
    char text[SCHEDSTAT_BYTES] = "", *rest;
    if (pread(schedstat, text, sizeof(text) - 1, 0) <= 0) {
        return 0;
    }
    (void)strtoull(text, &rest, 10);
    return strtoull(rest, NULL, 10);
}

static bool has_stopped_child(void) {
    siginfo_t info = {.si_pid = 0};
    return waitid(P_ALL, 0, &info, WSTOPPED | WNOHANG | WNOWAIT) == 0 && info.si_pid != 0;
}

/* Reads the clock together with the wait so far, and again if the thread was preempted between. */
static uint64_t clock_read(int schedstat, uint64_t *waited_ns_out) {
    uint64_t now_ns;
    do {
        *waited_ns_out = waiting_ns(schedstat);
        now_ns = real_boot_clock_ns();
    } while (waiting_ns(schedstat) != *waited_ns_out);
    return now_ns;
}

static void *monitor_run(void *unused) {
    const int schedstat = open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC);
    uint64_t waited_ns = 0; /* the statistics start with the thread */
    pthread_setname_np(pthread_self(), "bench-monitor");
    for (;;) {
        const uint64_t waited_before_ns = waited_ns;
        usleep(INTERVAL_MS * 1000);
        const uint64_t now_ns = clock_read(schedstat, &waited_ns);
        const uint64_t elapsed_ns = now_ns - monitor.checked_ns;
        const uint64_t explained_ns = INTERVAL_MS * NS_PER_MS + waited_ns - waited_before_ns;
        if (has_stopped_child()) {
            monitor.suspended_ns += elapsed_ns;
        } else if (elapsed_ns > explained_ns + LATENESS_MAX_MS * NS_PER_MS) {
            monitor.suspended_ns += elapsed_ns - explained_ns;
        }
        monitor.checked_ns = now_ns;
        monitor.cpu_ns = clock_thread_cpu_ns();
    }
    return unused;
}

bool suspension_open(void) {
    monitor.checked_ns = real_boot_clock_ns();
    if (!detached_thread_start(monitor_run, NULL)) {
        monitor.checked_ns = 0;
        return complain("rank", cluster.rank, "cannot start a thread");
    }
    return true;
}

double suspension_take_s(void) {
    const uint64_t now_ns = real_boot_clock_ns();
    /* After a suspension, the caller may resume before the monitor does. */
    while (monitor.checked_ns != 0 && monitor.checked_ns + LATENESS_MAX_MS * NS_PER_MS < now_ns) {
        usleep(1000);
    }
    return (double)atomic_exchange(&monitor.suspended_ns, 0) / NS_PER_S;
}

uint64_t suspension_cpu_ns(void) {
    return monitor.cpu_ns;
}
