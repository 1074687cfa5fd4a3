/* io/uring/uring_endpoint.c - a node's two sockets. Starts the receive and accept operations,
 * restarts them when the kernel ends them, and cancels them when the endpoint closes. */
#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"
#include "io/transport/reason.h"
#include "io/transport/socket.h"
#include "io/uring/uring_loop.h"
#include <errno.h>
#include <poll.h>

/* The datagram socket must be blocking. The ring does the waiting, and a nonblocking descriptor
 * could make it return EAGAIN. */
enum henge_status uring_endpoint_open(struct transport *transport, uint32_t id,
                                      const struct henge_address *bind, uint32_t link,
                                      struct henge_address *bound_out, char *reason_out,
                                      size_t reason_bytes) {
    struct proactor_endpoint *endpoint = &transport->endpoints[id];
    int *datagram_socket = proactor_datagram_socket(transport, id);
    const enum henge_status status = sockets_open(bind, link, datagram_socket, &endpoint->listener,
                                                  bound_out, reason_out, reason_bytes);
    if (status == HENGE_OK && datagram_socket != NULL &&
        !socket_set_blocking(*datagram_socket, true)) {
        reason_write(reason_out, reason_bytes, "fcntl: %s", error_text(errno));
        close_descriptor(&endpoint->datagram_socket);
        close_descriptor(&endpoint->listener);
        return HENGE_SYSTEM;
    }
    return status;
}

void uring_endpoint_mark(struct uring_loop *loop, uint32_t id, uint32_t to_start) {
    struct uring_endpoint *endpoint = &loop->endpoints[id];
    endpoint->to_start |= to_start;
    list_remove(&endpoint->work);
    list_insert_last(&loop->endpoint_work, &endpoint->work);
}

void uring_endpoint_start(struct transport *transport, uint32_t id) {
    const uint32_t datagrams = transport->tcp == NULL ? START_RECEIVE : 0;
    uring_endpoint_mark(uring_loop_of(transport), id, datagrams | START_ACCEPT);
}

void uring_endpoint_release(struct transport *transport, uint32_t id) {
    struct uring_endpoint *endpoint = &uring_loop_of(transport)->endpoints[id];
    endpoint->to_start = 0;
    endpoint->paused = 0;
    /* The links belong to the I/O thread, but a discarded endpoint is in no list, so this is a
     * no-op on other threads. */
    list_remove(&endpoint->work);
    list_remove(&endpoint->stalled);
}

void uring_endpoint_stop(struct transport *transport, uint32_t id) {
    uring_endpoint_release(transport, id);
    if (transport->endpoints[id].in_flight > 0) {
        const uint32_t datagrams = transport->tcp == NULL ? CANCEL_DATAGRAMS : 0;
        uring_endpoint_mark(uring_loop_of(transport), id, datagrams | CANCEL_LISTENER);
    }
}

void uring_endpoint_pause(struct uring_loop *loop, uint32_t id, uint32_t to_start, int error) {
    log_write(loop->transport.settings.log, HENGE_LOG_WARN,
              "endpoint %u: %s failed (%s); retrying in %d ms", id,
              to_start == START_ACCEPT ? "accept" : "receive", error_text(error), RETRY_MS);
    loop->endpoints[id].paused |= to_start;
    if (loop->retry_at_ns == TIME_NEVER) {
        loop->retry_at_ns = loop->transport.now_ns + RETRY_MS * NS_PER_MS;
    }
}

/* This is rare, so it simply scans all endpoints. */
void uring_endpoints_retry(struct uring_loop *loop) {
    if (loop->transport.now_ns < loop->retry_at_ns || loop->retry_at_ns == TIME_NEVER) {
        return;
    }
    loop->retry_at_ns = TIME_NEVER;
    for (uint32_t i = 0; i < loop->transport.settings.endpoints_max; i++) {
        struct uring_endpoint *endpoint = &loop->endpoints[i];
        if (proactor_endpoint_state(&loop->transport, i) == ENDPOINT_ATTACHED &&
            endpoint->paused != 0) {
            uring_endpoint_mark(loop, i, endpoint->paused);
            endpoint->paused = 0;
        }
    }
}

/* `bit` is one flag from to_start. */
static void submit(struct uring_loop *loop, uint32_t id, uint32_t bit, struct io_uring_sqe *sqe) {
    struct proactor_endpoint *endpoint = &loop->transport.endpoints[id];
    enum uring_operation operation = URING_CANCEL_ENDPOINT;
    switch (bit) {
    case START_RECEIVE:
        operation = URING_RECEIVE;
        uring_receive_prepare(loop, id, sqe);
        break;
    case START_ACCEPT:
        operation = URING_ACCEPT;
        io_uring_prep_poll_add(sqe, endpoint->listener, POLLIN);
        break;
    case CANCEL_DATAGRAMS:
        io_uring_prep_cancel_fd(sqe, endpoint->datagram_socket, IORING_ASYNC_CANCEL_ALL);
        break;
    default:
        ASSERT(bit == CANCEL_LISTENER);
        io_uring_prep_cancel_fd(sqe, endpoint->listener, IORING_ASYNC_CANCEL_ALL);
    }
    uring_tag(loop, sqe, operation, id);
    endpoint->in_flight++;
}

void uring_endpoints_flush(struct uring_loop *loop) {
    while (!list_is_empty(&loop->endpoint_work)) {
        struct uring_endpoint *endpoint =
            LIST_ITEM(loop->endpoint_work.next, struct uring_endpoint, work);
        while (endpoint->to_start != 0) {
            const uint32_t lowest = endpoint->to_start & -endpoint->to_start;
            struct io_uring_sqe *sqe = uring_entry(loop);
            if (sqe == NULL) {
                return; /* it stays on the list for the next poll */
            }
            submit(loop, (uint32_t)(endpoint - loop->endpoints), lowest, sqe);
            endpoint->to_start &= ~lowest;
        }
        list_remove(&endpoint->work);
    }
}
