/* loop.h - one worker's event loop, with its listeners and the clients that it has accepted. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_LOOP_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_LOOP_H

#include "replication/servers/frontend/connections/listeners.h"
#include "replication/servers/frontend/process/backend.h"
#include "replication/servers/frontend/routing/routing.h"

struct loop {
    int epoll;
    struct listeners listeners;
    struct client_limits limits;
    struct henge_reader *reader;
    struct routing routing;
    struct clients clients;
    bool is_dismissed; /* its part of the dismissal is complete */
};

/* Call it once `epoll`, `listeners` and `limits` are set. Returns false if epoll fails. */
bool loop_open(struct loop *loop, const struct server_settings *settings,
               const struct backend_worker *worker);
/* Serves the clients, or dismisses them once that has begun (dismissal.h). */
void loop_turn(struct loop *loop);
/* Waits for events until next_ns at the latest, and accepts new clients. */
void loop_wait(struct loop *loop, uint64_t now, uint64_t next_ns);
/* Once the engine has stopped, answers the commands that have arrived. */
void loop_finish(struct loop *loop);
/* Closes the listeners, and then the connections: see clients_close. */
void loop_close(struct loop *loop, int interrupt_fd);

#endif
