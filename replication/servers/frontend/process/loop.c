/* loop.c - see loop.h. */
#include "replication/servers/frontend/process/loop.h"

#include "replication/servers/frontend/commands/statistics.h"
#include "replication/servers/frontend/process/dismissal.h"

enum { WAIT_MS = 1000 };

static struct time_limits time_limits_of(const struct server_settings *settings) {
    const bool sheds = settings->delay_ms_max != SETTING_UNSET;
    return (struct time_limits){.timeout_ms = (uint32_t)settings->timeout_ms,
                                .delay_ms_max = sheds ? (uint32_t)settings->delay_ms_max : 0};
}

bool loop_open(struct loop *loop, const struct server_settings *settings,
               const struct backend_worker *worker) {
    loop->reader = loop->routing.reader = worker->reader;
    clients_open(&loop->clients, loop->epoll, worker->engine, time_limits_of(settings));
    loop->clients.routing = settings_use_slots(settings) ? &loop->routing : NULL;
    loop->clients.pipelines_blocks = settings->multi_across_keys == MULTI_PIPELINES;
    statistics_add_worker(&loop->clients);
    return listeners_watch(&loop->listeners, loop->epoll) && dismissal_add_worker(loop->epoll);
}

void loop_turn(struct loop *loop) {
    struct clients *clients = &loop->clients;
    if (!clients->is_dismissing && dismissal_has_begun()) {
        listeners_close(&loop->listeners);
        clients_dismiss(clients);
    }
    clients_turn(clients);
    if (clients->is_dismissing && !loop->is_dismissed && clients_are_served(clients)) {
        loop->is_dismissed = true;
        dismissal_note_worker_done();
    }
}

void loop_wait(struct loop *loop, uint64_t now, uint64_t next_ns) {
    const uint64_t clients_ns = clients_due_ns(&loop->clients);
    const uint64_t due_ns = clients_ns < next_ns ? clients_ns : next_ns;
    const uint64_t left_ms = due_ns > now ? (due_ns - now) / 1000000 + 1 : 0;
    watch_wait(loop->epoll, left_ms < WAIT_MS ? (int)left_ms : WAIT_MS);
    listeners_accept(&loop->listeners, &loop->clients, loop->limits);
}

void loop_finish(struct loop *loop) {
    watch_wait(loop->epoll, 0);
    clients_finish(&loop->clients);
}

void loop_close(struct loop *loop, int interrupt_fd) {
    listeners_close(&loop->listeners);
    clients_close(&loop->clients, interrupt_fd);
}
