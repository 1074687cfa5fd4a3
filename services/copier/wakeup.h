/* services/copier/wakeup.h - one descriptor that stands for two others and a deadline. It belongs
 * to the thread of the copier. */
#ifndef SERVICES_COPIER_WAKEUP_H
#define SERVICES_COPIER_WAKEUP_H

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
