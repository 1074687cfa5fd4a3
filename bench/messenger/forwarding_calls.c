/* bench/messenger/forwarding_calls.c - counts system calls through the linker's --wrap option,
 * which needs no privileges. The list must have every call that either channel makes for a
 * request once it is connected. */
#include "bench/messenger/forwarding.h"
#include <sched.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>

static thread_local uint64_t calls;

uint64_t calls_made(void) {
    return calls;
}

#define COUNTED(type, name, is_system_call, parameters, arguments)                                 \
    typeof(name) __real_##name, __wrap_##name;                                                     \
    type __wrap_##name parameters {                                                                \
        calls += (is_system_call);                                                                 \
        return __real_##name arguments;                                                            \
    }

/* clang-format off */
COUNTED(ssize_t, send, 1, (int fd, const void *from, size_t bytes, int flags),
        (fd, from, bytes, flags))
COUNTED(ssize_t, recv, 1, (int fd, void *into, size_t bytes, int flags), (fd, into, bytes, flags))
COUNTED(int, epoll_ctl, 1, (int set, int operation, int fd, struct epoll_event *event),
        (set, operation, fd, event))
COUNTED(int, epoll_wait, 1, (int set, struct epoll_event *events, int count, int ms),
        (set, events, count, ms))
#if defined(__GLIBC__) && (__GLIBC__ > 2 || __GLIBC_MINOR__ >= 35)
COUNTED(int, epoll_pwait2, 1,
        (int set, struct epoll_event *events, int count, const struct timespec *limit,
         const sigset_t *mask),
        (set, events, count, limit, mask))
#endif
COUNTED(int, sched_yield, 1, (void), ())
/* The vDSO serves the other clocks. */
COUNTED(int, clock_gettime, clock == CLOCK_THREAD_CPUTIME_ID,
        (clockid_t clock, struct timespec *time), (clock, time))
/* clang-format on */
