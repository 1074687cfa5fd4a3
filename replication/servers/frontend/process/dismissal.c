/* dismissal.c - see dismissal.h. */
#include "replication/servers/frontend/process/dismissal.h"

#include "replication/servers/frontend/connections/watch.h"
#include "replication/servers/frontend/routing/departure.h"
#include "replication/servers/frontend/support/clock.h"

#include <stdatomic.h>
#include <stddef.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

/* Commands that lack a quorum must not hold up the stop. */
#define DISMISSAL_NS_MAX UINT64_C(2000000000)

static int wake_fd = -1; /* it is never read, so each write is an event for all workers */
static atomic_uint busy_workers;
static _Atomic uint64_t began_ns;

bool dismissal_add_worker(int epoll) {
    if (wake_fd < 0) {
        wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    }
    busy_workers++;
    return watch_add(epoll, wake_fd, EPOLLIN | EPOLLET, NULL);
}

void dismissal_wake_workers(void) {
    (void)eventfd_write(wake_fd, 1);
}

bool dismissal_has_begun(void) {
    return began_ns != 0;
}

bool dismissal_advance(void) {
    if (!dismissal_has_begun()) {
        began_ns = now_ns();
        dismissal_wake_workers();
    }
    return busy_workers == 0 || now_ns() >= began_ns + DISMISSAL_NS_MAX;
}

bool dismissal_may_stop(void *context) {
    return (dismissal_has_begun() || departure_may_stop(context)) && dismissal_advance();
}

void dismissal_note_worker_done(void) {
    busy_workers--;
    dismissal_wake_workers();
}
