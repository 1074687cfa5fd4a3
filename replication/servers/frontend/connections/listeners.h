/* listeners.h - one thread's listening sockets, and the limits on the clients that they accept. */
#ifndef REPLICATION_SERVERS_FRONTEND_CONNECTIONS_LISTENERS_H
#define REPLICATION_SERVERS_FRONTEND_CONNECTIONS_LISTENERS_H

#include "replication/servers/frontend/connections/watch.h"
#include "replication/servers/frontend/frontend.h"

#include <henge/henge.h>

/* Several listeners of one process may share a port. The first one fails if the port is in use. */
enum listener_kind { ONLY_LISTENER, FIRST_LISTENER, FURTHER_LISTENER };

/* Returns the socket, or -1 and sets errno. Replaces a port of 0 with the one that it gets. */
int listener_open(struct henge_address address, uint16_t *port, enum listener_kind kind);

struct listeners {
    int plain, cluster; /* the latter is -1 without a cluster port */
    struct watch_flag plain_flag, cluster_flag;
};

/* For the whole process. */
struct client_limits {
    size_t clients_max;
    long descriptor_end; /* the descriptors from this number on are not for clients */
};

/* Adds them to `epoll`. Connections wait in the backlog until listeners_start. */
bool listeners_watch(struct listeners *listeners, int epoll);
void listeners_start(struct listeners *listeners, int epoll);
/* Call it after watch_wait. It may disconnect newcomers. */
void listeners_accept(struct listeners *listeners, struct clients *clients,
                      struct client_limits limits);
void listeners_close(struct listeners *listeners); /* unless they are closed already */

/* The connections that the process has rejected, or has failed to accept. Any thread. */
struct rejections {
    uint64_t count;
    int last_error; /* an error number, or 0 for the client limit */
};

struct rejections listeners_rejections(void);

#endif
