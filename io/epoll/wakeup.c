/* io/epoll/wakeup.c - see wakeup.h. */
#include "io/epoll/wakeup.h"
#include "base/clock.h"
#include <poll.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

static bool watch(const struct wakeup *wakeup, int fd) {
    struct epoll_event event = {.events = EPOLLIN};
    return fd < 0 || epoll_ctl(wakeup->fd, EPOLL_CTL_ADD, fd, &event) == 0;
}

bool wakeup_open(struct wakeup *wakeup, int first_fd, int second_fd) {
    wakeup->fd = epoll_create1(EPOLL_CLOEXEC);
    wakeup->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    return wakeup->fd >= 0 && wakeup->timer >= 0 && watch(wakeup, wakeup->timer) &&
           watch(wakeup, first_fd) && watch(wakeup, second_fd);
}

void wakeup_close(struct wakeup *wakeup) {
    if (wakeup->fd >= 0) {
        close(wakeup->fd);
    }
    if (wakeup->timer >= 0) {
        close(wakeup->timer);
    }
}

/* Setting a timer also clears its last expiry. A delay of 0 would disarm it. */
void wakeup_after(const struct wakeup *wakeup, uint64_t delay_ns) {
    delay_ns = time_later(delay_ns, 1);
    const struct itimerspec timer = {.it_value = {.tv_sec = (time_t)(delay_ns / NS_PER_S),
                                                  .tv_nsec = (long)(delay_ns % NS_PER_S)}};
    (void)timerfd_settime(wakeup->timer, 0, &timer, nullptr);
}

void wakeup_wait(const struct wakeup *wakeup) {
    (void)poll(&(struct pollfd){.fd = wakeup->fd, .events = POLLIN}, 1, -1);
}
