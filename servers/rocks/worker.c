/* worker.c - the event loop of one thread, which serves its clients and polls its shard. */
#include "servers/rocks/rocks.h"

#include <signal.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

enum { EVENTS_MAX = 256, WAIT_MS = 1000, STOP_MS = 3000 };

uint64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* Begins a drain or a graceful stop. Returns false after a second signal. */
static bool take_signal(struct member *member) {
    struct signalfd_siginfo signal;
    if (read(member->signals, &signal, sizeof(signal)) != sizeof(signal) || member->is_leaving) {
        return false;
    }
    member->is_leaving = true;
    /* A topology never goes below its replica count, so such a drain would not finish. */
    const struct server_info info = engine_current_info(member);
    if (signal.ssi_signo != SIGTERM || member->settings.sigterm != SIGTERM_DRAINS ||
        info.members <= info.topology.replicas ||
        henge_node_set_ring_state(member->node, HENGE_RING_DRAINING) != HENGE_OK) {
        service_stop(&member->service);
        henge_replica_stop(member->replica, STOP_MS);
    } else {
        drain_begin(&member->drain, now_ns());
    }
    return true;
}

/* Clients wait in the listener's backlog until there is a topology. */
static void serve_if_ready(struct worker *worker) {
    const struct henge_view *view;
    henge_reader_begin(worker->reader, &view);
    const bool has_topology = henge_view_epoch(view) > 0;
    henge_reader_end(worker->reader);
    worker->is_serving = has_topology && server_watch_listeners(worker->epoll, &worker->listeners);
    if (worker->is_serving && worker == worker->member->workers[0]) {
        server_announce_ports(&worker->member->ports);
        admin_note_serving(&worker->member->admin);
    }
}

/* Returns false if the process has to exit. */
static bool dispatch(struct worker *worker, const struct epoll_event *event) {
    struct member *member = worker->member;
    const int fd = event->data.fd;
    if (fd == member->signals) {
        return take_signal(member);
    }
    if (!server_accept(worker->epoll, &worker->listeners, fd, &worker->clients,
                       member->clients_max) &&
        worker->clients.by_fd[fd] != NULL) {
        client_ready(worker->clients.by_fd[fd],
                     (event->events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0);
    } /* otherwise it is the shard, which is polled in every iteration */
    return true;
}

/* Waits for events until next_ns, and handles them. Returns false if the process has to exit. */
static bool wait_for_events(struct worker *worker, uint64_t now, uint64_t next_ns) {
    struct epoll_event events[EVENTS_MAX];
    const uint64_t left_ms = next_ns > now ? (next_ns - now) / 1000000 + 1 : 0;
    const int count =
        epoll_wait(worker->epoll, events, EVENTS_MAX, left_ms < WAIT_MS ? (int)left_ms : WAIT_MS);
    for (int i = 0; i < count; i++) {
        if (!dispatch(worker, &events[i])) {
            return false;
        }
    }
    return true;
}

enum henge_status worker_run(struct worker *worker) {
    struct member *member = worker->member;
    enum henge_status status;
    for (;;) {
        clients_turn(&worker->clients);
        const uint64_t now = now_ns();
        uint64_t next_ns;
        status = henge_shard_poll(worker->shard, now, &next_ns);
        const uint64_t clients_ns = clients_due_ns(&worker->clients);
        next_ns = clients_ns < next_ns ? clients_ns : next_ns;
        if (status != HENGE_OK) {
            break;
        }
        if (worker == member->workers[0]) {
            if (worker->is_serving) {
                admin_note_topology(&member->admin);
            }
            service_watch(&member->service, worker->is_serving, now);
            drain_watch(&member->drain, member->node, worker->reader, member->replica, now);
            const uint64_t refresh_ns = engine_refresh_info(member, now);
            next_ns = refresh_ns < next_ns ? refresh_ns : next_ns;
        }
        if (!worker->is_serving) {
            serve_if_ready(worker);
        }
        if (!wait_for_events(worker, now, next_ns)) {
            break;
        }
    }
    clients_finish(&worker->clients); /* sends the last replies */
    return status;
}
