/* server.h - what kv and servers/rocks have in common as processes: signals,
 * the client port, and the output of INFO. */
#ifndef SERVERS_FRONTEND_PROCESS_SERVER_H
#define SERVERS_FRONTEND_PROCESS_SERVER_H

#include "servers/frontend/commands/replicated.h"
#include "servers/frontend/routing/routing.h"
#include "servers/frontend/process/settings.h"

#include <henge/henge.h>

/* A port of 0 is replaced by the one that the kernel assigns. */
struct ports {
    struct henge_address address; /* set by server_listen */
    uint16_t plain, cluster;
    bool has_cluster; /* cluster_port is set: see routing.h */
};

/* The checks that a start and --validate share. `reason` has HENGE_REASON_BYTES. */
bool server_check(const struct server_settings *settings, char *reason);
struct time_limits server_time_limits(const struct server_settings *settings);
struct ports server_ports(const struct server_settings *settings);

/* Returns a signalfd for SIGINT and SIGTERM. Call it before any thread is started. */
int server_take_over_signals(void);
/* These print the lines that scripts wait for. */
void server_announce_node(struct henge_node *node);
void server_announce_ports(const struct ports *ports);

/* Several listeners of one process may share a port. The first one fails if the port is in use. */
enum listener_kind { ONLY_LISTENER, FIRST_LISTENER, FURTHER_LISTENER };

struct listeners {
    int plain, cluster; /* the latter is -1 without a cluster port */
};

/* The first call also loads the credentials, and adds a cluster port to the member's metadata. */
bool server_listen(struct server_settings *settings, struct ports *ports, enum listener_kind kind,
                   struct listeners *listeners_out, char *reason);
bool server_watch(int epoll, int fd, uint32_t epoll_events);
bool server_watch_listeners(int epoll, const struct listeners *listeners);
/* Returns false if `listener` is some other descriptor. */
bool server_accept(int epoll, const struct listeners *listeners, int listener,
                   struct clients *clients, size_t clients_max);
/* Closes the listeners, and then the connections: see clients_close. A signal ends the wait. */
void server_close(const struct listeners *listeners, struct clients *clients, int signals);

struct server_info {
    const char *name;
    size_t members; /* that own keys */
    bool is_settled;
    struct henge_topology_status topology; /* its strings are not used */
    uint64_t keys, store_bytes;
};

/* These implement the functions of struct engine. `replica` is NULL without a topology store. */
void server_describe(const struct server_info *info, const struct henge_replica *replica,
                     struct buffer *text);
void server_name_primary(struct henge_reader *reader, bool uses_slots, struct slice key,
                         struct buffer *name);
#endif
