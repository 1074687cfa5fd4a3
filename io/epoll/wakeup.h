/* io/epoll/wakeup.h - one descriptor that stands for two others and a deadline. One thread at a
 * time may use it. */
#ifndef IO_EPOLL_WAKEUP_H
#define IO_EPOLL_WAKEUP_H

#include <stdint.h>

struct wakeup {
    int fd, timer; /* -1: not open */
};

#define WAKEUP_CLOSED ((struct wakeup){-1, -1})

/* A descriptor below 0 is left out. Returns false with errno set; close it even then. */
bool wakeup_open(struct wakeup *wakeup, int first_fd, int second_fd);
void wakeup_close(struct wakeup *wakeup);

/* Replaces the deadline. */
void wakeup_after(const struct wakeup *wakeup, uint64_t delay_ns);
/* Sleeps until the descriptor is readable, or a signal arrives. */
void wakeup_wait(const struct wakeup *wakeup);

#endif
