/* services/replica/check/network.h - the simulation's network and topology store, in memory.
 *
 * Host i has the address 127.0.0.1:(FIRST_PORT + i). Hosts communicate only within their side of a
 * partition, and the store is on side 0. Across a partition, datagrams are dropped and streams
 * stall. A zeroed network is ready for use, by one thread. */
#ifndef SERVICES_REPLICA_CHECK_NETWORK_H
#define SERVICES_REPLICA_CHECK_NETWORK_H

#include "henge/topology_store.h"
#include "henge/transport.h"
#include "services/replica/check/driver.h"

enum { HOSTS = 4, FIRST_PORT = 7000, SOCKETS_MAX = 1024 };

/* A queue of datagrams, or of the writes to a stream. */
struct chunks {
    struct chunk *first, *last;
};

struct host {
    struct network *network;
    uint32_t side;
    bool is_down; /* it sends nothing, so that its shutdown looks like a crash */
    bool is_listening;
    int endpoints_opened;
    struct chunks datagrams;
    uint32_t backlog;
    struct henge_store_result store_result;
};

/* Sockets 2n and 2n + 1 are the client's and the server's end of a connection. */
struct socket_end {
    enum { END_CLOSED = 0, END_IN_BACKLOG, END_OPEN } state;
    struct host *host;
    bool is_connected;
    struct chunks input;
};

struct network {
    struct host hosts[HOSTS];
    struct socket_end sockets[SOCKETS_MAX];
    struct arena records; /* every version of the topology record */
    struct henge_store_result stored;
    unsigned swaps;
};

struct henge_transport_adapter network_adapter(struct network *network, uint32_t host);
struct henge_topology_store network_store(struct network *network, uint32_t host);
/* Call it after destroying the runtimes. */
void network_free(struct network *network);

#endif
