/* io/transport/transport.h - the network interface for the rest of henge: raw datagrams and byte
 * streams, without encryption or framing.
 *
 * proactor.c, proactor_stream.c and transport_create.c implement it on top of a driver: io_uring,
 * epoll, memory (all endpoints in one transport), or the application's own (henge/transport.h).
 * Operations are asynchronous, and transport_poll delivers their completions to the sink. All
 * functions except transport_wake and transport_is_quiet must be called on the I/O thread, although
 * another thread may call endpoint_open and endpoint_discard while the endpoint is not attached.
 *
 * A transport serves many endpoints. An endpoint is one node's UDP socket and TCP listener, on the
 * same address and port. The limits are in struct transport_settings.
 *
 * Every driver guarantees the following, which tests/unit/io/test_transport*.c check:
 * - Endpoint IDs are dense, in 0..endpoints_max-1, so callers can index arrays by them. An ID is
 *   reusable once on_endpoint_closed or endpoint_discard has returned.
 * - Stream IDs have the slot in their low half and a generation in their high half, so a stale ID
 *   is recognized and ignored.
 * - Callbacks never run from inside another call. An immediate failure is reported by the next
 *   poll, which then does not sleep.
 * - A datagram sent before endpoint_close is still attempted, and one sent afterwards fails with
 *   ECANCELED. stream_connect on a closing endpoint returns TRANSPORT_NO_STREAM.
 * - Each stream of a closing endpoint gets on_closed, followed by a single on_endpoint_closed.
 * - A stream that is closed while connecting gets on_closed, but not on_connected.
 * - Datagrams larger than PACKET_BYTES_MAX are truncated, and packet_bytes is the retained size. */
#ifndef IO_TRANSPORT_TRANSPORT_H
#define IO_TRANSPORT_TRANSPORT_H

#include "base/memory.h"
#include "henge/address.h"
#include "henge/config.h"
#include "henge/runtime.h"
#include "henge/transport.h"
#include "io/transport/buffers.h"
#include <stddef.h>
#include <stdint.h>

struct transport;

enum { TRANSPORT_NO_STREAM = 0 };

struct transport_settings {
    enum henge_transport kind;
    const struct henge_transport_adapter *adapter; /* if set, overrides the driver in `kind` */
    uint32_t endpoints_max;
    uint32_t streams_max;     /* incoming and outgoing; any more are refused and counted */
    uint32_t receive_buffers; /* a power of two; 1 is enough if only streams are used */
    uint32_t sends_max;       /* datagram sends in flight; 1 is enough if only streams are used */
    const struct henge_log *log;
    /* An eventfd owned by the caller. Writing 1 to it interrupts a waiting poll, like
     * transport_wake. It need not be read, and the caller closes it after transport_destroy. */
    bool has_wake_descriptor; /* if false, wake_descriptor is ignored */
    int wake_descriptor;
    bool has_external_loop; /* the caller sleeps on transport_descriptor, never in a poll */
};

/* Completion callbacks. They run on the I/O thread, only from within transport_poll, so they may
 * call any transport function except transport_poll and transport_destroy. */
struct transport_sink {
    void *context;
    /* A datagram has arrived. The receiver owns the buffer until transport_recycle. peer,
     * packet_bytes, endpoint and received_ns (the time of this poll) are set. */
    void (*on_datagram)(void *context, struct buffer *buffer);
    /* A send has completed, and the caller owns the buffer again. `error` is 0 or an errno. */
    void (*on_sent)(void *context, struct buffer *buffer, int error);
    /* A datagram to `peer` hit a closed port. This comes from ICMP, which any host on the path can
     * forge, so it is only a hint. May be NULL. */
    void (*on_refused)(void *context, uint32_t endpoint, const struct henge_address *peer);
    /* A peer has connected to the endpoint. */
    void (*on_accepted)(void *context, uint32_t endpoint, uint32_t stream,
                        const struct henge_address *peer);
    /* stream_connect has completed. If `error` is nonzero, the stream ID is already invalid. */
    void (*on_connected)(void *context, uint32_t stream, int error);
    /* stream_read or stream_write has completed. `bytes` is a positive count, 0 for end of stream
     * (reads only), or -errno. A stream may have one read and one write in flight. */
    void (*on_read)(void *context, uint32_t stream, int32_t bytes);
    void (*on_written)(void *context, uint32_t stream, int32_t bytes);
    /* stream_close has completed. The read and write buffers are no longer referenced, and the ID
     * may be reused. Every stream ends with exactly one such call, unless on_connected reports an
     * error. */
    void (*on_closed)(void *context, uint32_t stream);
    /* endpoint_close has completed, and the endpoint has no sends, receives or streams in
     * flight. */
    void (*on_endpoint_closed)(void *context, uint32_t endpoint);
};

/* With kind AUTO, tries io_uring and then epoll, and reason_out (possibly truncated) says why
 * io_uring was not used, or is empty. With IO_URING, fails with HENGE_UNSUPPORTED and the
 * reason. */
enum henge_status transport_create(const struct transport_settings *settings, struct memory *memory,
                                   struct transport **transport_out, char *reason_out,
                                   size_t reason_bytes);
void transport_destroy(struct transport *transport);
const char *
transport_name(const struct transport *transport); /* "io_uring", "epoll", "memory" ... */
/* The kind to use for a second transport that has streams to the same nodes, and whose descriptor
 * an application polls. */
enum henge_transport transport_kind_of_streams(const struct transport *transport);
/* If false, its streams cannot be moved to another transport. */
bool transport_has_sockets(const struct transport *transport);

/* Call once from the thread that will poll, before the first poll. With io_uring, this enables the
 * SINGLE_ISSUER ring. */
enum henge_status transport_adopt(struct transport *transport, const struct transport_sink *sink);

/* Binds UDP and TCP to the same address and port. Port 0 selects one that is free for both, in a
 * bounded number of attempts. `link` is the interface for link-local addresses, or 0 if unknown
 * (base/address.h). If the port is in use, waits for up to a second, because the kernel releases a
 * killed predecessor's sockets late. Any thread. No packets flow before endpoint_attach. */
enum henge_status endpoint_open(struct transport *transport, const struct henge_address *bind,
                                uint32_t link, uint32_t *endpoint_out,
                                struct henge_address *bound_out, char *reason_out,
                                size_t reason_bytes);
/* Opens an endpoint without sockets. It can connect and attach streams, but is not reachable, and
 * its datagram sends fail with EOPNOTSUPP. `local` must be IPv4 or IPv6. Returns HENGE_FULL at
 * endpoints_max. Any thread. Attach and close it like any other endpoint. */
enum henge_status endpoint_open_streams(struct transport *transport,
                                        const struct henge_address *local, uint32_t link,
                                        uint32_t *endpoint_out);
/* For protocols in which the client speaks first: a connection is not accepted, and so takes no
 * stream, until its first bytes have arrived. Best effort. Any thread, before endpoint_attach. */
void endpoint_defer_accept(struct transport *transport, uint32_t endpoint);
struct networks;
/* For datagrams over TCP through a proxy or gateway: see tcp_datagrams.h. `address` is where peers
 * reach this endpoint. Only a proxy within `networks`, which is borrowed, may forward for other
 * addresses. Any thread, before endpoint_attach. */
void endpoint_advertise(struct transport *transport, uint32_t endpoint,
                        const struct henge_address *address, const struct networks *networks);
/* Changes the interface for link-local addresses. Any thread. */
void endpoint_link_set(struct transport *transport, uint32_t endpoint, uint32_t link);
/* Discards an endpoint that was never attached. Any thread. */
void endpoint_discard(struct transport *transport, uint32_t endpoint);
/* Starts receiving and accepting, after a delay if the kernel is short of resources. I/O thread
 * only. */
void endpoint_attach(struct transport *transport, uint32_t endpoint);
/* Closes the endpoint's sockets and streams, and completes with on_endpoint_closed. I/O thread
 * only. */
void endpoint_close(struct transport *transport, uint32_t endpoint);

/* Queues a datagram for the next poll, and completes with on_sent. packet, packet_bytes, peer and
 * endpoint must be set. If sends_max are in flight, returns false and the caller keeps the
 * buffer. */
bool transport_send(struct transport *transport, struct buffer *buffer);
/* Call once a received datagram is authenticated. Replies to its sender then use the link and local
 * address on which it arrived. */
void transport_trust(struct transport *transport, const struct buffer *buffer);
/* Returns the buffer of a received datagram. */
void transport_recycle(struct transport *transport, struct buffer *buffer);

/* Stream IDs are [u16 generation][u16 slot + 1], so none equals TRANSPORT_NO_STREAM. */
static inline uint32_t stream_id_of(uint32_t slot, uint32_t generation) {
    return (generation & 0xffff) << 16 | (slot + 1);
}

/* Slots are dense, in 0..streams_max-1. Returns UINT32_MAX for TRANSPORT_NO_STREAM. */
static inline uint32_t stream_id_slot(uint32_t stream) {
    return (stream & 0xffff) - 1;
}

/* Streams. stream_connect returns an ID immediately, or TRANSPORT_NO_STREAM if streams_max are
 * open. */
uint32_t stream_connect(struct transport *transport, uint32_t endpoint,
                        const struct henge_address *peer);
void stream_read(struct transport *transport, uint32_t stream, uint8_t *into, uint32_t bytes);
void stream_write(struct transport *transport, uint32_t stream, const uint8_t *from,
                  uint32_t bytes);
/* Writes synchronously as much as the connection accepts, and returns that count. Use stream_write
 * for the remainder, and to detect errors. No write may be in flight. */
uint32_t stream_write_now(struct transport *transport, uint32_t stream, const uint8_t *from,
                          uint32_t bytes);
/* From now on, writes wait while the kernel holds about this many bytes that it has not sent. */
void stream_limit_unsent(struct transport *transport, uint32_t stream, uint32_t bytes);
/* Dead peer detection for long-lived streams: see io/transport/socket_liveness.h. For a stream
 * without a socket, the checks return false. */
void stream_keep_alive(struct transport *transport, uint32_t stream);
void stream_reset_on_close(struct transport *transport, uint32_t stream);
bool stream_is_unresponsive(struct transport *transport, uint32_t stream);
bool stream_is_retransmitting(struct transport *transport, uint32_t stream);
bool stream_is_congested(struct transport *transport, uint32_t stream);
bool stream_has_ended(struct transport *transport, uint32_t stream);
/* Bytes that have arrived but that on_read has not reported yet. Bytes inside an adapter's own
 * buffers are not counted. */
uint32_t stream_unread_bytes(struct transport *transport, uint32_t stream);
/* The number of streams in use, out of streams_max. */
uint32_t transport_streams_count(const struct transport *transport);
/* Closes a stream, and completes with on_closed. Data that has already been written is still
 * delivered, and operations in flight are canceled without a callback. */
void stream_close(struct transport *transport, uint32_t stream);

/* A connection can be handed over to another thread's transport:
 *
 *     I/O thread      int descriptor = stream_detach(mine, stream);
 *     other thread    uint32_t stream = stream_attach(its, endpoint, &peer, descriptor);
 *
 * stream_detach removes the socket of an open stream from the transport, and passes ownership to
 * the caller. The stream must have no operations in flight or unreported. Its ID becomes invalid
 * without on_closed. Returns -1 if the stream is gone, is not open, or has no socket (the memory
 * driver). */
int stream_detach(struct transport *transport, uint32_t stream);
/* Takes ownership of a connected socket, blocking or not, as a stream that is open immediately.
 * Returns TRANSPORT_NO_STREAM, and the caller keeps the descriptor, if streams_max are open, the
 * endpoint is not attached, or the transport has no sockets (the memory driver). */
uint32_t stream_attach(struct transport *transport, uint32_t endpoint,
                       const struct henge_address *peer, int descriptor);

/* Runs one loop iteration: submits pending operations and delivers completions. If there are none,
 * waits for a completion, transport_wake or `timeout_ns` (0 does not wait, and TIME_NEVER has no
 * limit). Returns the number of completions. `now_ns` is used for received_ns unless the call
 * sleeps, in which case it rereads the clock. */
uint32_t transport_poll(struct transport *transport, uint64_t now_ns, uint64_t timeout_ns);
/* Starts the pending operations, like transport_poll, but neither looks for completions nor
 * delivers any. Not for io_uring, which submits only when it polls. */
void transport_submit(struct transport *transport);
/* The current value for received_ns. I/O thread only. */
uint64_t transport_now(const struct transport *transport);

/* True if the last poll may have left datagrams undelivered that had arrived before it: it reached
 * a batch limit, a receive must be restarted, or the buffers ran out. A socket for which the kernel
 * is out of memory does not count, and is retried ten times a second. */
bool transport_is_behind(const struct transport *transport);

/* A hint that no packet has woken the I/O thread since it last entered the kernel. It makes no
 * system call, and returns false if the driver cannot tell without one. Any thread. */
bool transport_is_quiet(struct transport *transport);

/* Interrupts a waiting poll, or the next one if none is waiting. Any thread. It costs a system
 * call, which callers avoid while the I/O thread is awake (core/threads/waker.h). */
void transport_wake(struct transport *transport);

/* For an I/O thread that waits in an external event loop. It always polls with a timeout of 0, and
 * then waits until transport_due, or until a completion or transport_wake makes this descriptor
 * readable. Call on the I/O thread, after transport_adopt. The transport owns the descriptor.
 * Returns -1 if none can be created. */
int transport_descriptor(struct transport *transport);
/* The latest time for the next poll: 0 for immediately, or TIME_NEVER for when the descriptor is
 * readable. Call after a poll. */
uint64_t transport_due(struct transport *transport);

/* The number of datagrams that the kernel has dropped for this endpoint since it was opened,
 * because its receive queue was full. Any thread, while the endpoint is open. */
uint32_t endpoint_drops(struct transport *transport, uint32_t endpoint);

struct transport_counters {
    uint64_t receive_stalls;  /* times that receiving paused for lack of buffers */
    uint64_t streams_refused; /* because of streams_max */
    uint64_t sends_failed;
    uint64_t refusals; /* calls to on_refused */
};
/* Call on the I/O thread, or after the threads have stopped. */
void transport_counters_get(const struct transport *transport, struct transport_counters *out);

#endif
