/* watch.h - waits for descriptors with epoll. An epoll instance belongs to one thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_CONNECTIONS_WATCH_H
#define REPLICATION_SERVERS_FRONTEND_CONNECTIONS_WATCH_H

#include <stdint.h>

/* The owner of a descriptor embeds it in its own struct. Later events of the same wait may refer to
 * any watcher, so `ready` must free none. */
struct watcher {
    void (*ready)(struct watcher *watcher, uint32_t epoll_events);
};

/* A watcher that only notes that there has been an event. */
struct watch_flag {
    struct watcher watcher; /* must be first */
    bool is_set;
};

struct watcher *watch_flag_init(struct watch_flag *flag);
static inline bool watch_flag_take(struct watch_flag *flag) {
    const bool was_set = flag->is_set;
    flag->is_set = false;
    return was_set;
}

/* Without a watcher, an event only ends the wait. */
bool watch_add(int epoll, int fd, uint32_t epoll_events, struct watcher *watcher);
void watch_change(int epoll, int fd, uint32_t epoll_events, struct watcher *watcher);
/* Call it before freeing a watcher. Closing its descriptor is not enough, because a child process
 * holds a copy between fork and exec. */
void watch_remove(int epoll, int fd);
void watch_wait(int epoll, int timeout_ms); /* and calls the watchers */

#endif
