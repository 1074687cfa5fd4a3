/* henge/transport.h - runs henge over a custom transport, such as a simulator or a service mesh.
 *
 * henge uses io_uring or epoll by default. To substitute another network layer, implement the
 * callbacks of a transport adapter and pass it in struct henge_runtime_options:
 *
 *     static int my_read(void *context, int stream, void *room, size_t room_bytes) {
 *         ssize_t bytes = recv(stream, room, room_bytes, MSG_DONTWAIT);
 *         return bytes >= 0 ? (int)bytes : -errno;
 *     }
 *     ...
 *     const struct henge_transport_adapter adapter = {
 *         .size_bytes = sizeof(adapter), .name = "mine", .read = my_read, ...};
 *     const struct henge_runtime_options options = {
 *         .size_bytes = sizeof(options), .transport = &adapter};
 *
 * examples/network.c is a complete adapter, and henge_transport_check (henge/transport_check.h)
 * tests an adapter against this contract:
 *
 * - Callbacks never block. Each returns a non-negative result or a negative errno. After -EAGAIN,
 *   henge retries when `descriptor` becomes readable, and whenever its I/O thread wakes for another
 *   reason.
 * - A runtime serializes its calls to the adapter, but may make them from different threads.
 *   Callbacks must not call back into henge. If several runtimes share one network, as in a
 *   simulated cluster, their calls are not serialized with each other: drive them all from one
 *   thread (`threads = 0`), or add locking to the callbacks.
 * - An endpoint is one node's address, at which it receives both datagrams and connections.
 * - Endpoints and streams are identified by non-negative handles that the adapter chooses, each
 *   unique among those currently open. Socket descriptors are suitable.
 * - Datagrams have UDP semantics: they may be lost, duplicated or reordered. They are at most
 *   HENGE_DATAGRAM_BYTES long.
 * - Streams have TCP semantics: bytes are delivered reliably and in order. Data written before
 *   close_stream is still delivered, after which the peer's read returns 0. */
#ifndef HENGE_TRANSPORT_H
#define HENGE_TRANSPORT_H

#include <henge/address.h>
#include <henge/status.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { HENGE_DATAGRAM_BYTES = 1500 };

/* henge copies this struct, but `context` and `name` must remain valid for the lifetime of the
 * runtime. All callbacks are required unless noted otherwise. */
struct henge_transport_adapter {
    size_t size_bytes;
    void *context;    /* passed to every callback */
    const char *name; /* shown by henge_runtime_transport and in the log */

    /* Returns a file descriptor that becomes readable when a callback that returned -EAGAIN may
     * succeed, such as an eventfd or an epoll set of all sockets (EPOLLIN | EPOLLOUT | EPOLLET).
     * Called once. henge waits for it edge-triggered and never reads from it. May be NULL if all
     * input originates on the thread that calls henge. */
    int (*descriptor)(void *context);

    /* Opens an endpoint at `bind` and returns its handle, or -EADDRINUSE if the address is taken.
     * Port 0 requests any free port. Stores the actual address in bound_out. */
    int (*open)(void *context, const struct henge_address *bind, struct henge_address *bound_out);
    /* Closes an endpoint. henge closes the endpoint's streams first. */
    void (*close)(void *context, int endpoint);

    /* Sends a datagram. It is not an error if no endpoint exists at `to`. A stream-only transport
     * sets both `send` and `receive` to NULL, and henge then tunnels datagrams over persistent
     * connections. */
    int (*send)(void *context, int endpoint, const struct henge_address *to, const void *bytes,
                size_t count);
    /* Receives the next datagram, truncated to room_bytes, and returns its length. Stores the bound
     * address of the sender's endpoint in from_out. May optionally return -ECONNREFUSED to report
     * that nothing is listening for datagrams at from_out. */
    int (*receive)(void *context, int endpoint, struct henge_address *from_out, void *room,
                   size_t room_bytes);

    /* Accepts an incoming connection and returns its stream. The port in from_out may be any
     * nonzero value. */
    int (*accept)(void *context, int endpoint, struct henge_address *from_out);
    /* Starts connecting to `to` and returns the stream. `from` is the address of the connecting
     * endpoint. */
    int (*connect)(void *context, const struct henge_address *from, const struct henge_address *to);
    /* Returns 0 once connected, -EAGAIN while in progress, or any other error on failure. */
    int (*connected)(void *context, int stream);
    /* Returns the number of bytes read, or 0 once the peer has closed and all data has been
     * read. */
    int (*read)(void *context, int stream, void *room, size_t room_bytes);
    /* Returns the number of bytes accepted, from 1 to `count`. */
    int (*write)(void *context, int stream, const void *bytes, size_t count);
    /* Closes a stream and discards its unread input. Also called for streams that never
     * connected. */
    void (*close_stream)(void *context, int stream);
    /* Optional. Returns a stream on which a call that returned -EAGAIN may now succeed, or -EAGAIN
     * if there are no more. henge then retries only these streams, instead of all of them at every
     * wakeup, which matters with hundreds of connections. A spurious report is harmless. */
    int (*next_ready)(void *context);
};

#ifdef __cplusplus
}
#endif
#endif
