/* io/epoll/epoll_loop.h - the internals of the epoll driver, shared by epoll_*.c only.
 *
 *   epoll_transport.c  create, wait and dispatch, wake, destroy; a node's sockets
 *   epoll_datagram.c   batched datagram sends and receives
 *   epoll_stream.c     accept, connect, read, write
 *
 * This is the portable fallback for when io_uring is unavailable. It is level-triggered, so events
 * that are not consumed are reported again by the next wait. A descriptor is registered only while
 * an operation is waiting for it, because an unhandled hangup would make every wait return
 * immediately. */
#ifndef IO_EPOLL_EPOLL_LOOP_H
#define IO_EPOLL_EPOLL_LOOP_H

#include "io/transport/event_set.h"
#include "io/transport/proactor.h"

enum {
    EVENTS_PER_POLL = 128,
    RECEIVE_BATCH = 64,
    SEND_BATCH = 64,
    RETRY_MS = 100 /* after a receive or accept fails for lack of resources */
};

struct epoll_endpoint {
    uint32_t datagram_events; /* the registered events; 0 if unregistered */
    uint32_t listener_events;
    bool is_datagram_paused; /* until epoll_loop.retry_at_ns */
    bool is_listener_paused;
    struct list_link stalled; /* in epoll_loop.stalled while out of receive buffers */
};

/* The buffers prepared for the next recvmmsg: the first `count` entries of each array. */
struct receive_batch {
    uint32_t count;
    struct buffer *buffers[RECEIVE_BATCH];
    struct iovec vectors[RECEIVE_BATCH];
    struct sockaddr_storage names[RECEIVE_BATCH];
    struct mmsghdr messages[RECEIVE_BATCH];
    alignas(struct cmsghdr) uint8_t controls[RECEIVE_BATCH][REPLY_CONTROL_BYTES];
};

struct epoll_loop {
    struct transport transport; /* must be first, for epoll_loop_of */
    struct event_set events;
    uint64_t retry_at_ns; /* TIME_NEVER when nothing is paused */
    struct epoll_endpoint *endpoints;
    uint32_t *stream_events; /* the registered events, by slot */
    bool is_in_stream_event;
    struct list_link stalled;
    struct buffer_pool received;
    struct receive_batch receive;
};

static inline struct epoll_loop *epoll_loop_of(struct transport *transport) {
    return (struct epoll_loop *)(void *)transport;
}

/* epoll_transport.c */
/* Register for exactly `events`. Return false and set errno on failure. */
bool epoll_watch_datagrams(struct epoll_loop *loop, uint32_t endpoint, uint32_t events);
bool epoll_watch_listener(struct epoll_loop *loop, uint32_t endpoint, uint32_t events);
bool epoll_watch_stream(struct epoll_loop *loop, uint32_t slot, uint32_t events);
/* Stop receiving or accepting for RETRY_MS. */
void epoll_pause_datagrams(struct epoll_loop *loop, uint32_t endpoint, const char *call, int error);
void epoll_pause_listener(struct epoll_loop *loop, uint32_t endpoint, const char *call, int error);

/* epoll_datagram.c */
void epoll_receive_init(struct epoll_loop *loop);
bool epoll_endpoint_send(struct transport *transport, uint32_t endpoint);
void epoll_datagram_event(struct epoll_loop *loop, uint32_t endpoint, uint32_t events);
void epoll_recycle(struct transport *transport, struct buffer *buffer);
/* Resumes receiving on as many stalled endpoints as there are buffers. */
void epoll_resume_stalled(struct epoll_loop *loop);

/* epoll_stream.c */
void epoll_listener_event(struct epoll_loop *loop, uint32_t endpoint);
int32_t epoll_stream_try(struct transport *transport, uint32_t slot,
                         enum stream_operation operation);
void epoll_stream_event(struct epoll_loop *loop, uint32_t stream, uint32_t events);

#endif
