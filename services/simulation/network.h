/* services/simulation/network.h - an in-memory network that runtimes use as their transport.
 *
 * Host i has the address 127.0.0.1:(SIMNET_FIRST_PORT + i). Datagrams behave like UDP. Streams
 * behave like TCP: they stall unless packets pass in both directions, and resume when they do.
 *
 * The network stores no faults. It asks its owner for the current state of a link whenever it needs
 * one, so a partition or a firewall is a function of two host numbers, for any number of hosts:
 *
 *     static struct simnet_link isolate_host_0(void *context, uint32_t from, uint32_t to) {
 *         return (struct simnet_link){.faults = (from == 0) != (to == 0) ? SIMNET_DOWN : 0};
 *     }
 *
 * A network belongs to one thread, and its behavior is a function of its seed. */
#ifndef SERVICES_SIMULATION_NETWORK_H
#define SERVICES_SIMULATION_NETWORK_H

#include "henge/transport.h"
#include <stdint.h>

enum { SIMNET_FIRST_PORT = 7000 };

/* Each applies to one direction. */
enum simnet_fault {
    SIMNET_DOWN = 1 << 0, /* no packet passes */
    SIMNET_DROPS_DATAGRAMS = 1 << 1,
    SIMNET_DROPS_CONNECTS = 1 << 2, /* established connections keep working */
    SIMNET_STALLS = 1 << 3,         /* the connections that `from` opens to `to` */
    /* Like SIMNET_STALLS, but a connection fails if `from` has bytes in flight. This stands in for
     * the kernel's report of unacknowledged packets, which a transport adapter cannot make. */
    SIMNET_TIMES_OUT = 1 << 4,
    SIMNET_HOLDS_BYTES = 1 << 5, /* streams deliver nothing to `to` */
    /* Nothing that `from` sends leaves its host, so that its shutdown looks like a crash. */
    SIMNET_SENDER_CRASHED = 1 << 6
};

/* A zeroed link is perfect. */
struct simnet_link {
    uint32_t faults;        /* enum simnet_fault */
    uint32_t loss_percent;  /* of the datagrams */
    uint32_t stall_percent; /* of the writes to an idle stream are delayed by up to seconds */
    uint64_t datagram_delay_ns, stream_delay_ns;
    /* All streams of a host share one queue for sending and one for receiving, which these bytes
     * pass at this rate. 0: unlimited. */
    uint64_t bytes_per_s;
    /* Datagrams wait in those queues too, and are dropped if that would take longer than this.
     * 0: they bypass the queues, as under fair queuing. */
    uint64_t queue_ns;
    uint64_t gossip_delay_ns; /* is added for the datagrams that options.is_gossip selects */
};

struct simnet_options {
    uint32_t hosts;
    uint32_t window_bytes; /* that a stream accepts before its peer reads */
    uint64_t seed;
    void *context; /* for the callbacks */
    struct simnet_link (*link)(void *context, uint32_t from, uint32_t to);
    /* Optional. A blocking henge call runs every runtime of its thread. A host receives input only
     * while this returns true, so that a paused process stays paused. */
    bool (*is_scheduled)(void *context, uint32_t host);
    /* Optional, for an event-driven simulation: the host has to be polled at that time. The
     * adapters then report which streams are ready, so every change of a link needs
     * simnet_links_changed. */
    void (*on_input)(void *context, uint32_t host, uint64_t at_ns);
    bool (*is_gossip)(const void *datagram, size_t bytes); /* needed for gossip_delay_ns */
    bool reports_closed_ports; /* to the sender of a datagram, as ICMP does */
};

struct simnet_usage {
    uint32_t connections;                  /* that the host has open at present */
    uint64_t datagram_bytes, stream_bytes; /* that it has sent */
};

/* Aborts if out of memory. */
struct simnet *simnet_create(const struct simnet_options *options);
/* Destroy the runtimes first. */
void simnet_destroy(struct simnet *network);
void simnet_set_time(struct simnet *network, uint64_t now_ns);

struct henge_address simnet_address(uint32_t host);
/* The host's node gets endpoint 0. Further endpoints can only open connections. */
struct henge_transport_adapter simnet_adapter(struct simnet *network, uint32_t host);

/* Whether the host's runtime has to be polled. */
bool simnet_has_input(const struct simnet *network, uint32_t host);
/* When it next has to be polled, or TIME_NEVER. */
uint64_t simnet_input_ns(const struct simnet *network, uint32_t host);
struct simnet_usage simnet_usage(const struct simnet *network, uint32_t host);
/* How often the host's runtimes have polled the network. */
uint64_t simnet_polls(const struct simnet *network, uint32_t host);
/* Gives every host input, so that it retries its stalled streams. Call it when a link changes. */
void simnet_links_changed(struct simnet *network);
/* Resets the host's connections, and discards the bytes in flight. */
void simnet_reset_streams(struct simnet *network, uint32_t host);
/* Delivers a datagram immediately, whatever the state of the link. */
void simnet_inject(struct simnet *network, uint32_t from, uint32_t to, const void *bytes,
                   size_t count);

#endif
