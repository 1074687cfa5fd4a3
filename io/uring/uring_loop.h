/* io/uring/uring_loop.h - the internals of the io_uring driver, shared by uring_*.c only.
 *
 *   uring_transport.c   the ring: create, adopt, poll, wake, destroy
 *   uring_wait.c        submitting, and sleeping without counting as iowait
 *   uring_operations.c  operations in flight, and recovery from lost completions
 *   uring_endpoint.c    a node's sockets: open, start, stop and restart
 *   uring_datagram.c    multishot receive into the provided buffers, and sends
 *   uring_stream.c      accept, connect, read, write, cancel
 *
 * Each submitted operation has a number, which its completions carry in user_data. `operations`
 * maps the number to [u8 operation][u56 value], where the value is an endpoint ID, a stream ID with
 * its operation, or the buffer being sent. The operation counts in the `in_flight` field of its
 * endpoint or stream until its last completion.
 *
 * A full submission queue delays operations but never drops them. The queue is submitted, and
 * anything that the kernel still does not accept is retried in the next poll. */
#ifndef IO_URING_URING_LOOP_H
#define IO_URING_URING_LOOP_H

#include "base/log_pace.h"
#include "io/uring/kernel_probe.h"
#include "io/transport/proactor.h"
#include <liburing.h>
#include <netinet/in.h>

enum {
    /* Linux 6.1 keeps the groups below 64 in an array, and does not reset their head when a buffer
     * ring is registered again, as uring_receive_renew does. */
    RECEIVE_GROUP = 64,
    /* Before each datagram, the kernel writes a struct io_uring_recvmsg_out (16 bytes), the source
     * address (32 bytes hold a sockaddr_in6 and keep the packet 16-byte aligned), and the control
     * messages for reply_source.h. */
    RECEIVE_NAME_BYTES = 32,
    RECEIVE_HEADROOM =
        (int)sizeof(struct io_uring_recvmsg_out) + RECEIVE_NAME_BYTES + REPLY_CONTROL_BYTES,
    RETRY_MS = 100 /* after a receive or accept fails for lack of resources */
};
static_assert(sizeof(struct sockaddr_in6) <= RECEIVE_NAME_BYTES, "a sender's address fits");

enum uring_operation {
    URING_WAKE = 1,
    URING_CALLERS_WAKE,
    URING_RECEIVE,
    URING_SEND,
    URING_ACCEPT, /* waits until the listener is readable */
    URING_CANCEL_ENDPOINT,
    URING_STREAM,
    URING_CANCEL_ALL
};

/* Flags in an endpoint's `to_start`, in submission order. */
enum {
    START_RECEIVE = 1,
    START_ACCEPT = 2,
    CANCEL_DATAGRAMS = 4,
    CANCEL_LISTENER = 8,
};

struct uring_endpoint {
    uint32_t to_start;
    uint32_t paused;          /* to_start flags that are waiting for loop->retry_at_ns */
    struct list_link work;    /* in loop->endpoint_work */
    struct list_link stalled; /* in loop->endpoints_stalled while out of receive buffers */
};

struct uring_stream {
    struct sockaddr_storage name; /* the address to connect to */
    uint64_t read_tag;            /* the user data of its last read */
};

struct uring_loop {
    struct transport transport; /* must be first, for uring_loop_of */
    struct io_uring ring;
    uint32_t setup_flags;
    uint32_t enter_flags; /* added to an io_uring_enter that waits */
    bool sleeps_in_ppoll;
    bool has_send_address;
    uint32_t forks;          /* parent_only_forks before the ring was created */
    pid_t owner;             /* the thread that adopted the ring, or 0 */
    uint64_t *operations;    /* by number */
    uint32_t operation_free; /* the first free number */
    uint32_t in_flight;      /* operations whose last completion has not arrived */
    bool is_full;            /* the kernel did not accept all submissions in this poll */
    bool has_lost;           /* the kernel has dropped completions */
    uint32_t dropped;        /* its count of them at the last poll */
    uint32_t cancels;        /* cancel-all requests so far */
    int32_t cancelled;       /* the result of the last one, or 1 while it is pending */
    struct log_pace lost_pace;
    uint32_t reaped; /* completions in this poll */

    int wake_descriptor;
    uint64_t wake_count; /* the target of the eventfd read */
    bool is_wake_armed;
    bool is_callers_wake_armed;
    int signal_descriptor; /* an eventfd that the kernel signals on completion, or -1 */

    struct buffer_pool received;
    struct io_uring_buf_ring *provided;
    size_t provided_bytes;
    uint32_t provided_free;   /* buffers that the kernel may fill */
    uint32_t provided_wanted; /* the target for provided_free */
    uint64_t stalls_seen;     /* counters.receive_stalls at the last trim */
    struct msghdr receive_form;
    uint32_t sends_prepared; /* for the next system call */

    struct uring_endpoint *endpoints;
    struct list_link endpoint_work;
    struct list_link endpoints_stalled;
    uint64_t retry_at_ns; /* TIME_NEVER when no endpoint is paused */

    struct uring_stream *streams; /* by slot */
};

static inline struct uring_loop *uring_loop_of(struct transport *transport) {
    return (struct uring_loop *)(void *)transport;
}

/* uring_wait.c */
/* Chooses how to sleep, and the setup flags that this requires. */
void uring_wait_choose(struct uring_loop *loop, const struct kernel_features *features);
/* Returns a submission queue entry, to be prepared and then passed to uring_tag. Submits the queue
 * if it is full, and returns NULL if the kernel accepts nothing. */
struct io_uring_sqe *uring_entry(struct uring_loop *loop);
/* Calls io_uring_enter without waiting. */
void uring_enter_no_wait(struct uring_loop *loop);
/* Returns false if that call would have no effect. */
bool uring_has_kernel_work(const struct uring_loop *loop);
/* See transport_is_quiet. Any thread. */
bool uring_is_quiet(struct transport *transport);
/* Submits the queue, and sleeps until there are completions, for at most timeout_ns. */
void uring_wait(struct uring_loop *loop, uint64_t timeout_ns);

/* uring_transport.c */
/* Dispatches the completions that are currently available. */
void uring_reap(struct uring_loop *loop);
void uring_dispatch(struct uring_loop *loop, const struct io_uring_cqe *cqe);

/* uring_operations.c */
uint32_t uring_operations_max(const struct transport_settings *settings);
bool uring_operations_init(struct uring_loop *loop);
void uring_operations_deinit(struct uring_loop *loop);
void uring_tag(struct uring_loop *loop, struct io_uring_sqe *sqe, enum uring_operation operation,
               uint64_t value);
/* Cancels all operations. This request has no number, because its own completion may also be lost,
 * any number of times. */
void uring_cancel_all(struct uring_loop *loop, struct io_uring_sqe *sqe);
/* Looks up the operation of a completion. The last completion frees the operation's number. */
enum uring_operation uring_operation_of(struct uring_loop *loop, const struct io_uring_cqe *cqe,
                                        uint64_t *value_out);
/* Ends all operations in flight. Call it during a poll if `has_lost` is set, which stays set on
 * failure. */
void uring_recover(struct uring_loop *loop);

/* uring_endpoint.c */
enum henge_status uring_endpoint_open(struct transport *transport, uint32_t endpoint,
                                      const struct henge_address *bind, uint32_t link,
                                      struct henge_address *bound_out, char *reason_out,
                                      size_t reason_bytes);
void uring_endpoint_start(struct transport *transport, uint32_t endpoint);
void uring_endpoint_stop(struct transport *transport, uint32_t endpoint);
void uring_endpoint_release(struct transport *transport, uint32_t endpoint);
void uring_endpoint_mark(struct uring_loop *loop, uint32_t endpoint, uint32_t to_start);
/* Restarts the operation after RETRY_MS. */
void uring_endpoint_pause(struct uring_loop *loop, uint32_t endpoint, uint32_t to_start, int error);
void uring_endpoints_retry(struct uring_loop *loop);
/* Submits the marked operations. */
void uring_endpoints_flush(struct uring_loop *loop);

/* uring_datagram.c */
/* Returns HENGE_UNSUPPORTED if the kernel rejects the provided-buffer ring. */
enum henge_status uring_receive_init(struct uring_loop *loop);
void uring_receive_trim(struct uring_loop *loop);
void uring_receive_deinit(struct uring_loop *loop);
/* Reclaims all provided buffers, and provides new ones. No receive may be in flight. */
bool uring_receive_renew(struct uring_loop *loop);
void uring_receive_prepare(struct uring_loop *loop, uint32_t endpoint, struct io_uring_sqe *sqe);
void uring_received(struct uring_loop *loop, uint32_t endpoint, const struct io_uring_cqe *cqe);
/* Replenishes the provided buffers, and restarts as many stalled endpoints as there are buffers. */
void uring_receive_resume(struct uring_loop *loop);
void uring_recycle(struct transport *transport, struct buffer *buffer);
bool uring_endpoint_send(struct transport *transport, uint32_t endpoint);
void uring_sent(struct uring_loop *loop, struct buffer *buffer, int32_t result);

/* uring_stream.c */
void uring_listener_ready(struct uring_loop *loop, uint32_t endpoint, int32_t result);
int32_t uring_stream_try(struct transport *transport, uint32_t slot,
                         enum stream_operation operation);
void uring_stream_completed(struct uring_loop *loop, uint64_t value, int32_t result);

#endif
