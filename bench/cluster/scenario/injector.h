/* bench/cluster/scenario/injector.h - applies the fault table to a real transport.
 *
 * The injector decorates the transport's driver and its sink, so whatever it lets through still
 * uses the sockets and io_uring or epoll. The linker inserts it, in the benchmark only.
 *
 *     injector.c            the decorator and its timers
 *     injector_datagrams.c  drops, delays and holds datagrams
 *     injector_streams.c    stalls and delays TCP connections
 *
 * There is one per transport, which belongs to its I/O thread. Times are the transport's. */
#ifndef BENCH_CLUSTER_SCENARIO_INJECTOR_H
#define BENCH_CLUSTER_SCENARIO_INJECTOR_H

#include "base/random.h"
#include "bench/cluster/scenario/faults.h"
#include "io/transport/proactor.h"
#include "tools/sim/engine/event_queue.h"

struct injected_stream {
    uint32_t id;
    bool is_outgoing;
    uint32_t delayed;    /* the stream operations that have already waited for the path's delay */
    uint64_t retry_ns;   /* of the pending connect or write */
    int32_t read_result; /* of a read that is being held */
};

struct injected_endpoint {
    uint32_t generation; /* counts closes, so that a new node gets none of the old one's packets */
    uint32_t held;       /* datagrams */
};

struct injector {
    struct proactor_driver driver; /* first, so that transport->driver points to the injector */
    const struct proactor_driver *inner;
    struct transport_sink sink; /* the runtime's */
    struct transport *transport;
    struct random random;

    struct injected_endpoint *endpoints;
    struct memory memory;
    struct buffer_pool copies;  /* of waiting datagrams, which must not use up receive buffers */
    struct event_queue delayed; /* datagrams, by their time of arrival */
    struct event_queue held;    /* datagrams for paused or deaf nodes */
    uint64_t faults_version;    /* when `held` was last checked */

    struct injected_stream *streams; /* by slot */
    struct event_queue retries;      /* stream operations */
};

/* The faults between a local node and a peer. All are zero while the cluster forms. */
struct link {
    struct path out, in;
    bool is_down, is_receiving_held; /* the local node */
    bool is_peer_outside, is_peer_deaf;
};

static inline struct injector *injector_of(const struct transport *transport) {
    return (struct injector *)(uintptr_t)transport->driver;
}

/* The sink's context is the runtime's, so callbacks find their injector here. Set by each poll. */
extern thread_local struct injector *polling_injector;

/* injector_datagrams.c */
struct link injector_link(const struct injector *injector, uint32_t endpoint,
                          const struct henge_address *peer);
bool injector_send(struct transport *transport, uint32_t endpoint);
void injector_recycle(struct transport *transport, struct buffer *buffer);
void injector_on_datagram(void *context, struct buffer *buffer);
void injector_on_refused(void *context, uint32_t endpoint, const struct henge_address *peer);
void injector_datagrams_step(struct injector *injector);

/* injector_streams.c */
int32_t injector_stream_try(struct transport *transport, uint32_t slot,
                            enum stream_operation operation);
void injector_on_read(void *context, uint32_t id, int32_t result);
void injector_streams_step(struct injector *injector);

#endif
