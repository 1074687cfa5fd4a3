/* server.h - what kv and examples/rocks have in common as processes: the command line, the
 * environment, signals, the client port, and the output of INFO. */
#ifndef EXAMPLES_KV_SERVER_H
#define EXAMPLES_KV_SERVER_H

#include "examples/kv/replicated.h"

#include <henge/henge.h>

enum { SETTING_MAX = 1000000000 };

/* Parses PORT [MEMBERS]. */
bool server_parse_arguments(int argc, char **argv, uint16_t *port_out, size_t *members_out);
/* Reads henge's settings from the environment. `reason` has HENGE_REASON_BYTES. */
bool server_configure(struct henge_config *config, char *reason);
/* These read the server's own settings from the environment, and exit if one is invalid. */
uint64_t server_setting(const char *name, uint64_t fallback, uint64_t max);
uint32_t server_timeout_ms(void);
uint64_t server_stream_rate(void); /* in bytes per second */
bool server_sigterm_drains(void);

/* Returns a signalfd for SIGINT and SIGTERM. Call it before any thread is started. */
int server_take_over_signals(void);
/* These print the lines that scripts wait for. */
void server_announce_node(struct henge_node *node);
void server_announce_port(uint16_t port);

/* Several listeners of one process may share a port. The first one fails if the port is in use. */
enum listener_kind { ONLY_LISTENER, FIRST_LISTENER, FURTHER_LISTENER };

/* Listens on the same IP address as henge. If *port is 0, it is set to the assigned port. */
int server_listen(const struct henge_config *config, uint16_t *port, enum listener_kind kind);
bool server_watch(int epoll, int fd, uint32_t epoll_events);
void server_accept(int epoll, int listener, struct clients *clients, size_t clients_max);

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
void server_name_primary(struct henge_reader *reader, struct slice key, struct buffer *name);
#endif
