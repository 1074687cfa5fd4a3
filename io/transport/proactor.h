/* io/transport/proactor.h - the transport core, which keeps the state of endpoints, sends and
 * streams for all drivers, and the interface to the driver, which performs individual operations.
 * Internal to io.
 *
 *     transport.h                      the interface for the rest of henge
 *     proactor.c                       implements it: endpoint lifetimes and the loop iteration
 *     tcp_datagrams.c                  datagrams over streams, where there is no UDP
 *     proactor_stream.c                streams: IDs, states, lifetimes, errors, callbacks
 *     proactor_endpoint.c              sends and receives in progress
 *     uring_*, epoll_*, memory_*       the drivers
 *
 * Starting an operation marks it as pending and puts its endpoint or stream on a work list. Each
 * call to transport_poll then:
 *
 *     1. passes the work lists to the driver. For each operation, the driver completes it
 *        immediately, keeps it in flight in the kernel, or reports that it would block and
 *        requeues its owner later (proactor_endpoint_ready, proactor_stream_ready);
 *     2. lets the driver wait, unless a completion is already pending;
 *     3. reports completions to the sink: sends, then streams, then endpoints.
 *
 * Operations started by callbacks in step 3 are left for the next poll, so each poll is bounded.
 *
 * An endpoint or stream ends once it has no operations in flight. At that point the caller's memory
 * is no longer referenced, and the ID is free.
 *
 * All state belongs to the I/O thread, except that an endpoint that is FREE, OPENING or OPEN
 * belongs to the thread that opens it. */
#ifndef IO_TRANSPORT_PROACTOR_H
#define IO_TRANSPORT_PROACTOR_H

#include "base/list.h"
#include "base/log_pace.h"
#include "io/transport/reply_source.h"
#include "io/transport/transport.h"
#include <stdatomic.h>

/* FREE -> OPENING -> OPEN -> ATTACHED -> CLOSING -> FREE, or OPEN -> FREE if it is discarded. */
enum endpoint_state {
    ENDPOINT_FREE = 0,
    ENDPOINT_OPENING,
    ENDPOINT_OPEN,
    ENDPOINT_ATTACHED,
    ENDPOINT_CLOSING
};

/* FREE -> CONNECTING -> OPEN -> CLOSING -> FREE. Accepted streams start as OPEN, and a failed
 * connect goes from CONNECTING to FREE. */
enum stream_state { STREAM_FREE = 0, STREAM_CONNECTING, STREAM_OPEN, STREAM_CLOSING };

/* Flags in a stream's `pending`, `in_flight` and `finished_bits`. */
enum stream_operation {
    OPERATION_READ = 1,
    OPERATION_WRITE = 2,
    OPERATION_CONNECT = 4,
    OPERATION_ACCEPT = 8,
    OPERATION_CLOSE = 16 /* asks the driver to cancel the operations in flight */
};

struct proactor_endpoint {
    _Atomic uint32_t state; /* enum endpoint_state; FREE -> OPENING is a compare-exchange */
    _Atomic uint32_t link;  /* see endpoint_open */
    struct henge_address address;
    struct henge_address advertised;
    const struct networks *networks; /* NULL until endpoint_advertise, which sets both */
    bool is_for_streams;             /* from endpoint_open_streams; unknown to the driver */
    int datagram_socket;             /* -1 if there is none, as with the memory driver */
    int listener;                    /* -1 if there is none */
    uint32_t in_flight;              /* unreported sends, and the driver's own operations */
    bool is_blocked;                 /* the driver will signal when to retry `unsent` */
    struct buffer_queue unsent;
    struct list_link work;    /* in transport.endpoint_work or endpoints_ended */
    struct list_link streams; /* linked by proactor_stream.sibling */
};

struct proactor_stream {
    uint32_t state; /* enum stream_state */
    uint32_t id;    /* identifies the slot's current use */
    uint32_t endpoint;
    int descriptor;         /* -1 if there is none */
    uint32_t pending;       /* started by the caller, but not yet passed to the driver */
    uint32_t in_flight;     /* submitted to the kernel */
    uint32_t finished_bits; /* completed, but not yet reported */
    bool is_announced;      /* the sink knows the ID */
    bool has_handshake;     /* see io/transport/tcp_datagrams.h */
    int32_t connect_result; /* 0 or -errno */
    int32_t read_result;
    int32_t write_result;
    uint32_t read_bytes;
    uint32_t write_bytes;
    uint8_t *read_into;
    const uint8_t *write_from;
    struct henge_address peer;
    struct list_link work;     /* in transport.streams_free or stream_work */
    struct list_link finished; /* in transport.streams_finished */
    struct list_link sibling;
};

/* The kind of stream sockets that the driver needs. */
enum socket_mode { SOCKETS_NONE = 0, SOCKETS_BLOCKING, SOCKETS_NONBLOCKING };

/* A driver indexes its own arrays by endpoint ID and stream slot. Members marked "optional" may be
 * NULL. */
struct proactor_driver {
    const char *name;
    size_t bytes; /* of the driver's zeroed struct, which starts with struct transport */
    enum socket_mode sockets;

    /* Initializes the driver. On failure it writes the reason, and destroy cleans up. */
    enum henge_status (*create)(struct transport *transport, char *reason_out, size_t reason_bytes);
    /* Must call proactor_close_all once the kernel has no operations in flight. */
    void (*destroy)(struct transport *transport);
    enum henge_status (*adopt)(struct transport *transport); /* optional */

    /* Opens the endpoint's sockets. Any thread. */
    enum henge_status (*endpoint_open)(struct transport *transport, uint32_t endpoint,
                                       const struct henge_address *bind, uint32_t link,
                                       struct henge_address *bound_out, char *reason_out,
                                       size_t reason_bytes);
    /* Starts receiving and accepting. The driver retries if resources are unavailable. */
    void (*endpoint_start)(struct transport *transport, uint32_t endpoint);
    /* Cancels the driver's operations in flight (proactor_endpoint_done). Optional. */
    void (*endpoint_stop)(struct transport *transport, uint32_t endpoint);
    /* Called before the sockets are closed, from any thread if the endpoint is OPEN. */
    void (*endpoint_release)(struct transport *transport, uint32_t endpoint);
    /* Dequeues buffers with proactor_next_unsent, and completes each with proactor_sent. Returns
     * false if the rest would block, and calls proactor_endpoint_ready later. */
    bool (*endpoint_send)(struct transport *transport, uint32_t endpoint);
    void (*recycle)(struct transport *transport, struct buffer *buffer);

    /* Performs one operation, and returns a byte count, 0 (connected, or end of stream) or -errno.
     * After -EAGAIN it stays pending until proactor_stream_ready. After -EINPROGRESS it is in
     * flight until proactor_stream_completed. */
    int32_t (*stream_try)(struct transport *transport, uint32_t slot,
                          enum stream_operation operation);
    /* Moves the driver's state from one stream slot to another. Optional. */
    void (*stream_move)(struct transport *transport, uint32_t from_slot, uint32_t to_slot);
    /* Called before the descriptor is closed, also after a failed connect. Optional. */
    void (*stream_release)(struct transport *transport, uint32_t slot);
    /* The number of unread bytes on a stream without a socket. Optional. */
    uint32_t (*stream_queued)(struct transport *transport, uint32_t slot);

    /* Waits for up to timeout_ns, which may be 0, and delivers datagrams through proactor_datagram
     * and other events through the functions below. Sets transport->is_behind, and
     * transport->now_ns after sleeping. */
    void (*wait)(struct transport *transport, uint64_t timeout_ns);
    void (*wake)(struct transport *transport);
    bool (*is_quiet)(struct transport *transport); /* optional: see transport_is_quiet */

    /* See transport.h. `due` covers only the driver's own work. */
    int (*descriptor)(struct transport *transport);
    uint64_t (*due)(struct transport *transport);
};

extern const struct proactor_driver uring_driver;
extern const struct proactor_driver epoll_driver;
extern const struct proactor_driver memory_driver;
extern const struct proactor_driver adapter_driver;

/* The first member of each driver's struct. The driver, memory and settings are immutable. */
struct transport {
    const struct proactor_driver *driver;
    const char *name; /* of the driver, or of the application's adapter */
    struct memory *memory;
    struct transport_settings settings;
    struct transport_sink sink; /* all NULL until adopted */
    struct transport_counters counters;
    bool is_behind; /* set by each poll */
    uint64_t now_ns;
    uint32_t delivered; /* callbacks in this poll */
    uint32_t sends;     /* not yet reported, across all endpoints */
    struct buffer_queue sent;
    struct proactor_endpoint *endpoints;
    struct list_link endpoint_work;
    struct list_link endpoints_ended;
    struct proactor_stream *streams;
    /* Slots from streams_ready up to streams_public have never been used and are still all zero, so
     * a high streams_max costs address space only. */
    uint32_t streams_ready;
    uint32_t streams_open; /* below streams_public */
    struct list_link streams_free;
    struct list_link stream_work;
    struct list_link streams_finished;
    /* NULL unless UDP is unavailable. Its streams use the slots from streams_public on. */
    struct tcp_datagrams *tcp;
    struct transport_sink tcp_sink;
    uint32_t streams_public;
    struct list_link pool_free;
    struct log_pace mismatch_pace;
    struct reply_source *reply_sources; /* REPLY_SOURCES entries; used once has_local is set */
    bool has_local;                     /* some datagram has reported its local address */
};

/* Returns false if out of memory. Call proactor_deinit to clean up. */
bool proactor_init(struct transport *transport);
/* Closes the remaining streams and endpoints, without callbacks. */
void proactor_close_all(struct transport *transport);
void proactor_deinit(struct transport *transport);

/* For drivers: endpoints and datagrams. */
static inline uint32_t proactor_endpoint_state(const struct transport *transport,
                                               uint32_t endpoint) {
    /* Pairs with set_state, to see the writes of the thread that opened or freed the endpoint. */
    return atomic_load_explicit(&transport->endpoints[endpoint].state, memory_order_acquire);
}

/* Returns NULL if datagrams are carried over streams, so that the endpoint has no UDP socket. */
static inline int *proactor_datagram_socket(struct transport *transport, uint32_t endpoint) {
    return transport->tcp == NULL ? &transport->endpoints[endpoint].datagram_socket : NULL;
}

static inline struct buffer *proactor_next_unsent(struct transport *transport, uint32_t endpoint) {
    return buffer_queue_take(&transport->endpoints[endpoint].unsent);
}

/* One of the driver's own operations, counted in `in_flight`, has completed. */
void proactor_endpoint_done(struct transport *transport, uint32_t endpoint);
/* Fills in buffer->message with the data, the destination and, for a reply, the source address.
 * Returns false if the peer has no address. */
bool proactor_message(const struct transport *transport, struct buffer *buffer);
/* A send has failed. Returns true if it should be retried, because the error belongs to an earlier
 * datagram or this host has lost the source address. */
bool proactor_may_retry(struct transport *transport, struct buffer *buffer, int error);
/* Completes a send. The buffer is returned to the caller at the end of the poll. */
void proactor_sent(struct transport *transport, struct buffer *buffer, int error);
/* Like proactor_sent, but reports immediately, while the buffer is still cached. Only from
 * `wait`. */
void proactor_report_sent(struct transport *transport, struct buffer *buffer, int error);
/* Puts a dequeued buffer back at the end of `unsent`. */
void proactor_resend(struct transport *transport, struct buffer *buffer);
void proactor_endpoint_ready(struct transport *transport, uint32_t endpoint);
/* Records a datagram's source and, for wildcard sockets, its local address. Returns false if the
 * source cannot be replied to. */
bool proactor_sender_set(struct buffer *buffer, const struct sockaddr_storage *name, void *control,
                         size_t control_bytes);
/* Delivers a datagram to the sink. buffer->peer and packet_bytes must be set. Only from `wait`. */
void proactor_datagram(struct transport *transport, uint32_t endpoint, struct buffer *buffer);
/* A datagram from the endpoint to `peer` hit a closed port. Only from `wait`. */
void proactor_refused(struct transport *transport, uint32_t endpoint,
                      const struct henge_address *peer);
/* Drains the endpoint's error queue and reports closed ports to the sink. Only from `wait`. */
void proactor_refusals(struct transport *transport, uint32_t endpoint);

/* For drivers: streams. */
/* Iterates over the slots that may be in use, starting at 0 and ending at streams_max. */
static inline uint32_t proactor_next_slot(const struct transport *transport, uint32_t slot) {
    return slot + 1 == transport->streams_ready ? transport->streams_public : slot + 1;
}
/* Creates a stream for an accepted connection, and takes ownership of the descriptor, which may be
 * -1. If streams_max are open, counts the refusal, closes the descriptor and returns NULL. */
struct proactor_stream *proactor_accepted(struct transport *transport, uint32_t endpoint,
                                          const struct henge_address *peer, int descriptor);
/* Accepts a batch of connections from the endpoint's nonblocking listener. Returns 0, or an errno
 * after which the driver must pause the listener. */
int proactor_accept(struct transport *transport, uint32_t endpoint);
/* Creates the socket of a connecting stream. Returns 0 or an errno. */
int proactor_stream_socket(struct transport *transport, uint32_t slot,
                           struct sockaddr_storage *name_out, socklen_t *name_bytes_out);
/* Returns NULL for a stale ID. */
struct proactor_stream *proactor_stream_find(struct transport *transport, uint32_t stream);
/* Puts the stream's pending operations on the work list. */
void proactor_stream_ready(struct transport *transport, struct proactor_stream *stream);
/* Attempts those of `operations` that are pending. */
void proactor_stream_try(struct transport *transport, struct proactor_stream *stream,
                         uint32_t operations);
/* An operation in flight has completed. */
void proactor_stream_completed(struct transport *transport, struct proactor_stream *stream,
                               enum stream_operation operation, int32_t result);

/* Datagrams without UDP, implemented in io/transport/tcp_datagrams.c. */
struct tcp_datagrams;

void tcp_destroy(struct tcp_datagrams *tcp);
/* Copies the datagram. Returns 0 or an errno. */
int tcp_send(struct tcp_datagrams *tcp, const struct buffer *buffer);
/* Starts writing the datagrams sent since the last call, and closes excess connections. */
void tcp_flush(struct tcp_datagrams *tcp);
/* Call on every poll, after tcp_flush. Delivers the datagrams that were waiting for buffers, and
 * returns true if undelivered ones may remain. */
bool tcp_resume(struct tcp_datagrams *tcp);
bool tcp_has_work(const struct tcp_datagrams *tcp);
/* The datagram has been authenticated. */
void tcp_trust(struct tcp_datagrams *tcp, const struct buffer *buffer);

/* For io/transport/tcp_datagrams.c. */
/* Like stream_connect, but for a pooled stream, which binds to the endpoint's own address. */
uint32_t proactor_pool_connect(struct transport *transport, uint32_t endpoint,
                               const struct henge_address *peer);
/* Moves a connection that is meant for the caller to a new stream, as if it had just been accepted.
 * The pooled stream must be closed afterwards. */
void proactor_pool_hand_over(struct transport *transport, uint32_t stream);
/* Logs that only one of `peer` and this node uses TCP instead of UDP. */
void proactor_note_mismatch(struct transport *transport, const struct henge_address *peer);

/* Shared among the proactor*.c files. */
bool proactor_streams_init(struct transport *transport);
void proactor_streams_drop(struct transport *transport);
void proactor_streams_try(struct transport *transport);
void proactor_streams_report(struct transport *transport);
void proactor_streams_close(struct transport *transport, uint32_t endpoint);
/* Finishes closing an endpoint if it has no operations in flight. */
void proactor_endpoint_settle(struct transport *transport, uint32_t endpoint);
/* Converts a peer's address to a socket address. Returns its length, or 0 for "no address". */
socklen_t proactor_peer_name(const struct transport *transport, uint32_t endpoint,
                             const struct henge_address *peer, struct sockaddr_storage *name_out);

#endif
