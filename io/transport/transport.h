/* io/transport/transport.h - what the rest of henge sees of the network: datagrams and byte
 * streams, unsealed and unframed.
 *
 * proactor.c, proactor_stream.c and transport_create.c implement it over a driver: io_uring, epoll,
 * memory (all endpoints in this transport), or the program's own (henge/transport.h). Operations
 * are begun; their completions come out of transport_turn through the sink. All functions but
 * transport_wake belong to one thread, the io thread (endpoint_open and endpoint_discard may be
 * called by another thread as long as the endpoint is not attached).
 *
 * A transport serves many endpoints; an endpoint is one node's UDP socket and TCP listener on the
 * same address and port. Sizes and limits are named in struct transport_settings.
 *
 * Rules that hold with every driver (tests/unit/io/test_transport*.c check them):
 * - Endpoint ids are dense, 0..endpoints_max-1, so that callers index arrays by them. An id is free
 *   again when on_endpoint_closed has returned (or endpoint_discard).
 * - Stream ids carry the slot in their low half and a generation in their high half: a late use of
 *   an old id is recognised by number and ignored.
 * - Nothing is called back from inside another call: what fails at once is kept and reported by the
 *   next turn, which then does not sleep.
 * - A datagram sent before endpoint_close is still tried; one sent after it ends with ECANCELED.
 *   stream_connect on an endpoint that is closing gives TRANSPORT_NO_STREAM.
 * - Each stream of a closing endpoint ends with its own on_closed, then comes on_endpoint_closed.
 * - A stream closed while it connects ends with on_closed, without on_connected.
 * - Datagrams larger than PACKET_BYTES_MAX are cut, packet_bytes says what was kept. */
#ifndef IO_TRANSPORT_TRANSPORT_H
#define IO_TRANSPORT_TRANSPORT_H

#include "base/memory.h"
#include "henge/address.h"
#include "henge/config.h"
#include "henge/runtime.h"
#include "henge/transport.h"
#include "io/transport/buffers.h"
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct transport;

enum { TRANSPORT_NO_STREAM = 0 };

struct transport_settings {
    enum henge_transport kind;
    const struct henge_transport_adapter *adapter; /* the program's network, whatever `kind` says */
    uint32_t endpoints_max;
    uint32_t streams_max;     /* open at once, both ways; more are refused and counted */
    uint32_t receive_buffers; /* power of two; 1 is enough for streams */
    uint32_t sends_max;       /* datagram sends under way; 1 is enough for streams */
    const struct henge_log *log;
    /* An eventfd of the caller's. Whoever writes 1 to it ends a waiting turn, as transport_wake
     * does. It need not be read. The caller closes it after transport_destroy. */
    bool has_wake_descriptor; /* false: wake_descriptor is not looked at */
    int wake_descriptor;
};

/* What comes out of a turn; called on the io thread inside transport_turn (never from inside
 * another transport_ call, so a sink may call any transport_ function but transport_turn and
 * transport_destroy). */
struct transport_sink {
    void *context;
    /* A datagram; the buffer is the receiver's until transport_recycle. peer, packet_bytes,
     * received_ns (now of the turn), endpoint are set. */
    void (*on_datagram)(void *context, struct buffer *buffer);
    /* The buffer given to transport_send is the caller's again. error is 0 or an errno. */
    void (*on_sent)(void *context, struct buffer *buffer, int error);
    /* A datagram was sent to `peer`, where no process listens. ICMP reports that; anybody on the
     * way can forge it, so it is a hint. May be NULL. */
    void (*on_refused)(void *context, uint32_t endpoint, const struct henge_address *peer);
    /* A peer connected to the endpoint. */
    void (*on_accepted)(void *context, uint32_t endpoint, uint32_t stream,
                        const struct henge_address *peer);
    /* stream_connect ended: error 0 = connected, else the stream id is dead already. */
    void (*on_connected)(void *context, uint32_t stream, int error);
    /* stream_read / stream_write ended with `bytes` > 0; 0 = end of stream (read only);
     * < 0 = -errno. One of each may be under way per stream. */
    void (*on_read)(void *context, uint32_t stream, int32_t bytes);
    void (*on_written)(void *context, uint32_t stream, int32_t bytes);
    /* stream_close has finished: no memory given to read or write is referred to any more and the
     * id may come again. Every stream ends by exactly one of these (or by on_connected's error). */
    void (*on_closed)(void *context, uint32_t stream);
    /* endpoint_close has finished: no send, receive or stream of it is under way. */
    void (*on_endpoint_closed)(void *context, uint32_t endpoint);
};

/* kind AUTO tries io_uring, then epoll; reason_out (text, cut) says why io_uring was not taken, or
 * is empty. IO_URING fails with HENGE_UNSUPPORTED and the reason. */
enum henge_status transport_create(const struct transport_settings *settings, struct memory *memory,
                                   struct transport **transport_out, char *reason_out,
                                   size_t reason_bytes);
void transport_destroy(struct transport *transport);
/* For a forked child: closes the child's descriptors and changes nothing else. Sockets, epoll and
 * io_uring are the parent's too, whose thread goes on. */
void transport_close_in_child(struct transport *transport);
const char *
transport_name(const struct transport *transport); /* "io_uring", "epoll", "memory" ... */
/* Of a further transport, for streams with the same nodes, whose descriptor a program waits for. */
enum henge_transport transport_kind_of_streams(const struct transport *transport);
/* False: its streams cannot go to another transport. */
bool transport_has_sockets(const struct transport *transport);

/* To be called once by the thread that will do the turns, before the first (io_uring: the
 * SINGLE_ISSUER ring is enabled here). */
enum henge_status transport_adopt(struct transport *transport, const struct transport_sink *sink);

/* Binds UDP and TCP to one address and port; port 0 takes one that is free for both, tried a
 * bounded number of times. `link` is the interface that link-local addresses are behind, 0 if none
 * is known (base/address.h). A port that is taken is waited for, at most a second: the kernel
 * lets go of a killed predecessor's sockets late. Any thread; no packet flows before attach. */
enum henge_status endpoint_open(struct transport *transport, const struct henge_address *bind,
                                uint32_t link, uint32_t *endpoint_out,
                                struct henge_address *bound_out, char *reason_out,
                                size_t reason_bytes);
/* An endpoint without sockets: streams begin from it or are attached to it, and nobody can reach
 * it. `local` is IPv4 or IPv6. Datagrams sent from it end with EOPNOTSUPP. HENGE_FULL:
 * endpoints_max. Any thread; attached and ended like others. */
enum henge_status endpoint_open_streams(struct transport *transport,
                                        const struct henge_address *local, uint32_t link,
                                        uint32_t *endpoint_out);
/* For protocols in which the client speaks first: a connection is not accepted, and so takes no
 * stream, until its first bytes have arrived. Best effort. Any thread, before endpoint_attach. */
void endpoint_defer_accept(struct transport *transport, uint32_t endpoint);
/* Another link from now on. Any thread. */
void endpoint_link_set(struct transport *transport, uint32_t endpoint, uint32_t link);
/* Discards an endpoint that was never attached. Any thread. */
void endpoint_discard(struct transport *transport, uint32_t endpoint);
/* io thread: starts receiving and accepting; later, when the kernel is short of resources. */
void endpoint_attach(struct transport *transport, uint32_t endpoint);
/* io thread: closes sockets and streams of the endpoint; ends with on_endpoint_closed. */
void endpoint_close(struct transport *transport, uint32_t endpoint);

/* Queues a datagram: buffer->packet, packet_bytes, peer, endpoint. Ends with on_sent. False when
 * sends_max are under way (the buffer stays the caller's). Submitted at the next turn. */
bool transport_send(struct transport *transport, struct buffer *buffer);
/* A received datagram was authentic: its sender is answered on the link and from the address of
 * ours that it has used. */
void transport_trust(struct transport *transport, const struct buffer *buffer);
/* Gives a received datagram's buffer back. */
void transport_recycle(struct transport *transport, struct buffer *buffer);

/* Stream ids: [u16 generation][u16 slot + 1], so no id is TRANSPORT_NO_STREAM. */
static inline uint32_t stream_id_of(uint32_t slot, uint32_t generation) {
    return (generation & 0xffff) << 16 | (slot + 1);
}

/* Slots are dense, 0..streams_max-1. UINT32_MAX for TRANSPORT_NO_STREAM. */
static inline uint32_t stream_id_slot(uint32_t stream) {
    return (stream & 0xffff) - 1;
}

/* Streams. connect gives an id at once, TRANSPORT_NO_STREAM when streams_max are open. */
uint32_t stream_connect(struct transport *transport, uint32_t endpoint,
                        const struct henge_address *peer);
void stream_read(struct transport *transport, uint32_t stream, uint8_t *into, uint32_t bytes);
void stream_write(struct transport *transport, uint32_t stream, const uint8_t *from,
                  uint32_t bytes);
/* Writes what the connection takes before this returns, and returns how many bytes. What is left,
 * and errors, are for stream_write. While no write is under way. */
uint32_t stream_write_now(struct transport *transport, uint32_t stream, const uint8_t *from,
                          uint32_t bytes);
/* Dead peer detection for long-lived streams: see io/transport/socket_liveness.h. For a stream
 * without a socket, the checks return false. */
void stream_keep_alive(struct transport *transport, uint32_t stream);
bool stream_is_unresponsive(struct transport *transport, uint32_t stream);
bool stream_is_retransmitting(struct transport *transport, uint32_t stream);
bool stream_has_ended(struct transport *transport, uint32_t stream);
/* Bytes that have arrived but that on_read has not reported yet. Bytes inside an adapter's own
 * buffers are not counted. */
uint32_t stream_unread_bytes(struct transport *transport, uint32_t stream);
/* How many of streams_max are in use. */
uint32_t transport_streams_count(const struct transport *transport);
/* Closes; what was written before is still delivered. Operations under way end without a callback.
 * Ends with on_closed. */
void stream_close(struct transport *transport, uint32_t stream);

/* Another thread may go on with a connection, in a transport of its own:
 *
 *     io thread       int descriptor = stream_detach(mine, stream);
 *     the other one   uint32_t stream = stream_attach(its, endpoint, &peer, descriptor);
 *
 * stream_detach takes the socket of an open stream out of the transport; the caller owns it now. No
 * operation of the stream may be under way or unreported. The id is dead, without on_closed. -1:
 * the stream is gone, is not open, or has no socket (memory). */
int stream_detach(struct transport *transport, uint32_t stream);
/* Takes over a connected socket, blocking or not: an open stream at once. TRANSPORT_NO_STREAM when
 * streams_max are open, the endpoint is not attached, or the transport has no sockets (memory); the
 * descriptor stays the caller's then. */
uint32_t stream_attach(struct transport *transport, uint32_t endpoint,
                       const struct henge_address *peer, int descriptor);

/* Submits what was begun and delivers what has completed. If nothing has, it waits: for a
 * completion, for transport_wake, or for `timeout_ns` (0 = do not wait, TIME_NEVER = no limit).
 * Returns how many completions were delivered. `now_ns` is the time that received_ns gets when the
 * call does not sleep; after a sleep the clock is read again. */
uint32_t transport_turn(struct transport *transport, uint64_t now_ns, uint64_t timeout_ns);
/* Io thread: the time that received_ns gets now. */
uint64_t transport_now(const struct transport *transport);

/* After a turn: may there be datagrams that had come before it and that it did not bring? (A limit
 * of the turn was reached, a receive is to be started again, there are no buffers. A socket that
 * the kernel has no memory for is not waited for: it is tried again ten times a second.) */
bool transport_is_behind(const struct transport *transport);

/* Ends a waiting turn, or the next one if none waits. Any thread. One system call; callers avoid it
 * when the io thread is awake (core/threads/waker.h). */
void transport_wake(struct transport *transport);

/* For an io thread that waits elsewhere than in a turn: all its turns have timeout_ns 0, and then
 * it waits until this descriptor is readable (a completion, or transport_wake) or until
 * transport_due. Io thread, after transport_adopt. The transport owns the descriptor; -1: the
 * system has none. */
int transport_descriptor(struct transport *transport);
/* After a turn: when the next one is due at the latest. 0: at once. TIME_NEVER: when the descriptor
 * is readable. */
uint64_t transport_due(struct transport *transport);

/* Any thread, while the endpoint is open: datagrams to it that the kernel had no room for, since it
 * was opened. */
uint32_t endpoint_drops(struct transport *transport, uint32_t endpoint);

struct transport_counters {
    uint64_t receive_stalls;  /* receive stopped for want of buffers, then resumed */
    uint64_t streams_refused; /* streams_max */
    uint64_t sends_failed;
    uint64_t refusals; /* on_refused */
};
/* io thread, or after the threads have stopped. */
void transport_counters_get(const struct transport *transport, struct transport_counters *out);

#endif
