/* io/transport/event_set.h - an epoll set with two eventfds that wake its waiter: an internal one,
 * and one supplied by the transport's caller. Used by all drivers except io_uring.
 *
 * Both eventfds are edge-triggered and never read. Every write is a separate event, even if the
 * counter is already nonzero. A write while no thread is waiting interrupts the next wait. */
#ifndef IO_TRANSPORT_EVENT_SET_H
#define IO_TRANSPORT_EVENT_SET_H

#include "io/transport/transport.h"
#include <sys/epoll.h>

/* The event data of wakeups. Other events must use different data. */
enum { EVENT_SET_WAKE = 0 };

struct event_set {
    int epoll;
    int wake_descriptor;
    bool has_pwait2; /* nanosecond timeouts are available */
};

/* On failure, returns false with errno set. Call event_set_close to clean up. */
bool event_set_open(struct event_set *set, const struct transport_settings *settings);
/* Skips descriptors that are -1. */
void event_set_close(struct event_set *set);
/* Returns the number of events, or 0 if interrupted by a signal. */
int event_set_wait(struct event_set *set, struct epoll_event *events, int events_max,
                   uint64_t timeout_ns);
/* Any thread. */
void event_set_wake(const struct event_set *set);

#endif
