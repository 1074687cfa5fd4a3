/* io/transport/event_set.c - see event_set.h. */
#include "io/transport/event_set.h"
#include "base/assert.h"
#include "base/clock.h"
#include "io/transport/socket.h"
#include "io/transport/valgrind.h"
#include <errno.h>
#include <limits.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

static int wait_exactly(const struct event_set *set, struct epoll_event *events, int events_max,
                        const struct timespec *limit) {
#if defined(__GLIBC__) && (__GLIBC__ > 2 || __GLIBC_MINOR__ >= 35)
    return epoll_pwait2(set->epoll, events, events_max, limit, NULL);
#elif defined(SYS_epoll_pwait2) && defined(__LP64__) /* the kernel takes a 64-bit timespec */
    return (int)syscall(SYS_epoll_pwait2, set->epoll, events, events_max, limit, NULL, 0);
#else
    /* The caller falls back to epoll_wait. */
    (void)set, (void)events, (void)events_max, (void)limit;
    errno = ENOSYS;
    return -1;
#endif
}

static bool watch_wakes(const struct event_set *set, int descriptor) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.u64 = EVENT_SET_WAKE};
    return epoll_ctl(set->epoll, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

bool event_set_open(struct event_set *set, const struct transport_settings *settings) {
    set->epoll = epoll_create1(EPOLL_CLOEXEC);
    set->wake_descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (set->epoll < 0 || set->wake_descriptor < 0 || !watch_wakes(set, set->wake_descriptor) ||
        (settings->has_wake_descriptor && !watch_wakes(set, settings->wake_descriptor))) {
        return false;
    }
    /* Test by calling it: Linux 5.11 has epoll_pwait2, but a seccomp filter may block it.
     * Valgrind may not know it, and would print a warning. */
    struct epoll_event event;
    const struct timespec zero_timeout = {0};
    set->has_pwait2 = !is_under_valgrind() && wait_exactly(set, &event, 1, &zero_timeout) >= 0;
    return true;
}

void event_set_close(struct event_set *set) {
    close_descriptor(&set->epoll);
    close_descriptor(&set->wake_descriptor);
}

static int milliseconds_up(uint64_t timeout_ns) {
    if (timeout_ns == TIME_NEVER) {
        return -1;
    }
    const uint64_t ms = timeout_ns / NS_PER_MS + (timeout_ns % NS_PER_MS != 0 ? 1 : 0);
    return ms > INT_MAX ? INT_MAX : (int)ms;
}

int event_set_wait(struct event_set *set, struct epoll_event *events, int events_max,
                   uint64_t timeout_ns) {
    int count = 0;
    if (set->has_pwait2) {
        struct timespec limit = {.tv_sec = (time_t)(timeout_ns / NS_PER_S),
                                 .tv_nsec = (long)(timeout_ns % NS_PER_S)};
        count = wait_exactly(set, events, events_max, timeout_ns == TIME_NEVER ? NULL : &limit);
        /* The application may have installed a seccomp filter in the meantime. */
        set->has_pwait2 = count >= 0 || (errno != ENOSYS && errno != EPERM);
    }
    if (!set->has_pwait2) {
        /* Round up, because waking before the deadline would make the loop spin. */
        count = epoll_wait(set->epoll, events, events_max, milliseconds_up(timeout_ns));
    }
    ASSERT(count >= 0 || errno == EINTR);
    return count < 0 ? 0 : count;
}

void event_set_wake(const struct event_set *set) {
    const uint64_t one = 1;
    /* Fails only if the counter is full, after 2^64 wakeups. */
    (void)!write(set->wake_descriptor, &one, sizeof(one));
}
