/* watch.c - see watch.h. */
#include "replication/servers/frontend/connections/watch.h"

#include <stddef.h>
#include <sys/epoll.h>

enum { EVENTS_MAX = 256 };

static void set_flag(struct watcher *watcher, uint32_t epoll_events) {
    (void)epoll_events;
    ((struct watch_flag *)watcher)->is_set = true;
}

struct watcher *watch_flag_init(struct watch_flag *flag) {
    *flag = (struct watch_flag){.watcher.ready = set_flag};
    return &flag->watcher;
}

bool watch_add(int epoll, int fd, uint32_t epoll_events, struct watcher *watcher) {
    struct epoll_event event = {.events = epoll_events, .data.ptr = watcher};
    return epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

void watch_change(int epoll, int fd, uint32_t epoll_events, struct watcher *watcher) {
    struct epoll_event event = {.events = epoll_events, .data.ptr = watcher};
    (void)epoll_ctl(epoll, EPOLL_CTL_MOD, fd, &event); /* it allocates nothing, so it cannot fail */
}

void watch_remove(int epoll, int fd) {
    (void)epoll_ctl(epoll, EPOLL_CTL_DEL, fd, NULL);
}

void watch_wait(int epoll, int timeout_ms) {
    struct epoll_event events[EVENTS_MAX];
    const int count = epoll_wait(epoll, events, EVENTS_MAX, timeout_ms);
    for (int i = 0; i < count; i++) {
        struct watcher *watcher = events[i].data.ptr;
        if (watcher != NULL) {
            watcher->ready(watcher, events[i].events);
        }
    }
}
