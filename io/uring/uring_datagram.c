/* io/uring/uring_datagram.c - datagrams: one multishot receive per endpoint into a shared ring of
 * provided buffers, and sends that are submitted in a batch with each poll.
 *
 * A multishot receive can end for routine reasons: an empty datagram, a full completion queue, an
 * ICMP error, or no buffers. It is restarted whenever F_MORE is missing. After ENOBUFS, however,
 * the endpoint waits in endpoints_stalled until a buffer is returned, because an immediate restart
 * would fail again and spin.
 *
 * The kernel fills provided buffers round-robin, so it would touch all of them however few packets
 * arrive. An idle transport therefore provides only one per endpoint. Running out costs an endpoint
 * a restart, but no packets. The number of buffers then doubles, up to a fraction of the pool, and
 * beyond that if several endpoints run out together. */
#include "base/assert.h"
#include "io/transport/socket.h"
#include "io/uring/uring_loop.h"
#include <errno.h>
#include <unistd.h>

/* A send with an address spares the kernel from reading and validating a message header.
 * test_io_small disables it. */
#ifndef URING_SENDS_BY_ADDRESS
#define URING_SENDS_BY_ADDRESS 1
#endif

enum {
    PROVIDED_SHARE = 16,
    PROVIDED_MIN = 16,
    DIRECT_MAX = 32 /* datagrams read directly after an error */
};

static uint32_t least(uint32_t one, uint32_t other) {
    return one < other ? one : other;
}

static void provide(struct uring_loop *loop, struct buffer *buffer) {
    io_uring_buf_ring_add(loop->provided, buffer->packet - RECEIVE_HEADROOM,
                          RECEIVE_HEADROOM + PACKET_BYTES_MAX, (unsigned short)buffer->index,
                          io_uring_buf_ring_mask(loop->received.count), 0);
    io_uring_buf_ring_advance(loop->provided, 1);
    buffer->is_provided = true;
    loop->provided_free++;
}

static void provide_wanted(struct uring_loop *loop) {
    struct buffer *buffer = NULL;
    while (loop->provided_free < loop->provided_wanted &&
           (buffer = buffer_take(&loop->received)) != NULL) {
        provide(loop, buffer);
    }
}

static uint32_t provided_baseline(const struct uring_loop *loop) {
    const uint32_t baseline =
        least(loop->transport.settings.endpoints_max, loop->received.count / PROVIDED_SHARE);
    return least(loop->received.count, baseline > PROVIDED_MIN ? baseline : PROVIDED_MIN);
}

/* Buffers that were added during a load spike are not replaced as the kernel fills them. */
void uring_receive_trim(struct uring_loop *loop) {
    if (!buffer_pool_trim(&loop->received, loop->transport.now_ns)) {
        return;
    }
    const uint64_t stalls = loop->transport.counters.receive_stalls;
    if (stalls == loop->stalls_seen && loop->provided_wanted / 2 >= provided_baseline(loop)) {
        loop->provided_wanted /= 2;
    }
    loop->stalls_seen = stalls;
}

static bool provided_register(struct uring_loop *loop) {
    struct io_uring_buf_reg registration = {.ring_addr = (uint64_t)(uintptr_t)loop->provided,
                                            .ring_entries = loop->received.count,
                                            .bgid = RECEIVE_GROUP};
    if (io_uring_register_buf_ring(&loop->ring, &registration, 0) < 0) {
        return false;
    }
    io_uring_buf_ring_init(loop->provided);
    provide_wanted(loop);
    return true;
}

enum henge_status uring_receive_init(struct uring_loop *loop) {
    loop->provided_bytes = loop->received.count * sizeof(struct io_uring_buf);
    loop->provided = memory_alloc_aligned(loop->transport.memory, loop->provided_bytes,
                                          (size_t)sysconf(_SC_PAGESIZE), HENGE_MEMORY_NET);
    if (loop->provided == NULL) {
        return HENGE_NO_MEMORY;
    }
    loop->provided_wanted = provided_baseline(loop);
    loop->receive_form.msg_namelen = RECEIVE_NAME_BYTES;
    loop->receive_form.msg_controllen = REPLY_CONTROL_BYTES;
    return provided_register(loop) ? HENGE_OK : HENGE_UNSUPPORTED;
}

/* The kernel may have filled buffers without reporting it, so which of them remain is unknown.
 * Those from used_count on are uninitialized. */
bool uring_receive_renew(struct uring_loop *loop) {
    (void)io_uring_unregister_buf_ring(&loop->ring, RECEIVE_GROUP);
    for (uint32_t i = 0; i < loop->received.used_count; i++) {
        struct buffer *buffer = &loop->received.buffers[i];
        if (buffer->is_provided) {
            buffer->is_provided = false;
            buffer_give(buffer);
        }
    }
    loop->provided_free = 0;
    return provided_register(loop);
}

void uring_receive_deinit(struct uring_loop *loop) {
    memory_release(loop->transport.memory, loop->provided, loop->provided_bytes, HENGE_MEMORY_NET);
}

void uring_receive_prepare(struct uring_loop *loop, uint32_t endpoint, struct io_uring_sqe *sqe) {
    io_uring_prep_recvmsg_multishot(sqe, loop->transport.endpoints[endpoint].datagram_socket,
                                    &loop->receive_form, 0);
    sqe->flags |= IOSQE_BUFFER_SELECT;
    sqe->buf_group = RECEIVE_GROUP;
}

void uring_recycle(struct transport *transport, struct buffer *buffer) {
    struct uring_loop *loop = uring_loop_of(transport);
    ASSERT(buffer->pool == &loop->received);
    buffer_give(buffer);
}

void uring_receive_resume(struct uring_loop *loop) {
    provide_wanted(loop);
    for (uint32_t available = loop->provided_free;
         available > 0 && !list_is_empty(&loop->endpoints_stalled); available--) {
        struct uring_endpoint *endpoint =
            LIST_ITEM(loop->endpoints_stalled.next, struct uring_endpoint, stalled);
        list_remove(&endpoint->stalled);
        uring_endpoint_mark(loop, (uint32_t)(endpoint - loop->endpoints), START_RECEIVE);
    }
}

/* Fills in the buffer's fields from the header that the kernel wrote before the packet. */
static bool describe(struct buffer *buffer, int32_t bytes) {
    if (bytes < RECEIVE_HEADROOM) {
        return false;
    }
    struct io_uring_recvmsg_out *out = (void *)(buffer->packet - RECEIVE_HEADROOM);
    const uint32_t kept = (uint32_t)bytes - RECEIVE_HEADROOM;
    buffer->packet_bytes = kept < PACKET_BYTES_MAX ? kept : PACKET_BYTES_MAX;
    /* Only the bytes that the address family needs are read from the name. */
    return out->namelen > 0 &&
           proactor_sender_set(buffer, (const void *)(out + 1),
                               (uint8_t *)(out + 1) + RECEIVE_NAME_BYTES, out->controllen);
}

/* True for errors that leave the socket usable. */
static bool is_transient(int error) {
    return socket_error_is_earlier(error) || error == ENETDOWN || error == EINTR ||
           error == EAGAIN || error == ECANCELED;
}

static bool is_attached(const struct uring_loop *loop, uint32_t id) {
    return proactor_endpoint_state(&loop->transport, id) == ENDPOINT_ATTACHED;
}

static void rearm_receive(struct uring_loop *loop, uint32_t id, int32_t result) {
    proactor_endpoint_done(&loop->transport, id);
    if (!is_attached(loop, id)) {
        return;
    }
    if (result == -ENOBUFS) {
        loop->transport.counters.receive_stalls++;
        if (loop->provided_wanted < loop->received.count / PROVIDED_SHARE ||
            !list_is_empty(&loop->endpoints_stalled)) {
            loop->provided_wanted = least(2 * loop->provided_wanted, loop->received.count);
        }
        list_insert_last(&loop->endpoints_stalled, &loop->endpoints[id].stalled);
    } else if (result < 0 && !is_transient(-result)) {
        uring_endpoint_pause(loop, id, START_RECEIVE, -result);
    } else {
        uring_endpoint_mark(loop, id, START_RECEIVE);
    }
}

/* The error queue must be drained completely. Its entries count against the receive queue, and make
 * the kernel retry the armed receive repeatedly. */
static void errors_take(struct uring_loop *loop, uint32_t id) {
    if (is_attached(loop, id)) {
        proactor_refusals(&loop->transport, id);
    }
}

/* Forged ICMP errors that arrive faster than the loop iterates would end each new receive before it
 * delivered anything. Queued datagrams are therefore read without the ring, retrying any call that
 * reports such an error. */
static void receive_directly(struct uring_loop *loop, uint32_t id) {
    for (int i = 0; i < DIRECT_MAX && is_attached(loop, id); i++) {
        struct sockaddr_storage name = {0};
        struct buffer *buffer = buffer_take(&loop->received);
        if (buffer == NULL) {
            return;
        }
        struct iovec vector = {.iov_base = buffer->packet, .iov_len = PACKET_BYTES_MAX};
        alignas(struct cmsghdr) uint8_t control[REPLY_CONTROL_BYTES];
        struct msghdr message = {.msg_name = &name,
                                 .msg_namelen = sizeof(name),
                                 .msg_iov = &vector,
                                 .msg_iovlen = 1,
                                 .msg_control = control,
                                 .msg_controllen = sizeof(control)};
        const ssize_t bytes =
            recvmsg(loop->transport.endpoints[id].datagram_socket, &message, MSG_DONTWAIT);
        const int error = bytes < 0 ? errno : 0;
        if (error == 0 && proactor_sender_set(buffer, &name, control, message.msg_controllen)) {
            buffer->packet_bytes = (uint32_t)bytes;
            proactor_datagram(&loop->transport, id, buffer);
            continue;
        }
        buffer_give(buffer);
        if (error != 0 && !socket_error_is_earlier(error)) {
            return;
        }
    }
}

void uring_received(struct uring_loop *loop, uint32_t id, const struct io_uring_cqe *cqe) {
    struct buffer *buffer = NULL;
    if ((cqe->flags & IORING_CQE_F_BUFFER) != 0) {
        buffer = &loop->received.buffers[cqe->flags >> IORING_CQE_BUFFER_SHIFT];
        ASSERT(loop->provided_free > 0);
        buffer->is_provided = false;
        loop->provided_free--;
    }
    if ((cqe->flags & IORING_CQE_F_MORE) == 0) {
        rearm_receive(loop, id, cqe->res);
    }
    if (cqe->res < 0 && socket_error_is_earlier(-cqe->res)) {
        errors_take(loop, id);
        receive_directly(loop, id);
    }
    if (buffer == NULL) {
        return;
    }
    if (is_attached(loop, id) && describe(buffer, cqe->res)) {
        proactor_datagram(&loop->transport, id, buffer);
    } else {
        buffer_give(buffer);
    }
}

static void prepare_send(const struct uring_loop *loop, struct buffer *buffer,
                         struct io_uring_sqe *sqe) {
    const int socket = loop->transport.endpoints[buffer->endpoint].datagram_socket;
    if (URING_SENDS_BY_ADDRESS && loop->has_send_address && buffer->message.msg_controllen == 0) {
        io_uring_prep_send(sqe, socket, buffer->packet, buffer->packet_bytes, MSG_NOSIGNAL);
        sqe->addr2 = (uint64_t)(uintptr_t)buffer->message.msg_name;
        sqe->addr_len = (uint16_t)buffer->message.msg_namelen;
    } else {
        io_uring_prep_sendmsg(sqe, socket, &buffer->message, MSG_NOSIGNAL);
    }
}

bool uring_endpoint_send(struct transport *transport, uint32_t id) {
    struct uring_loop *loop = uring_loop_of(transport);
    struct buffer *buffer = NULL;
    while ((buffer = transport->endpoints[id].unsent.first) != NULL) {
        if (!proactor_message(transport, buffer)) {
            proactor_sent(transport, proactor_next_unsent(transport, id), EAFNOSUPPORT);
            continue;
        }
        struct io_uring_sqe *sqe = uring_entry(loop);
        if (sqe == NULL) {
            return false;
        }
        prepare_send(loop, proactor_next_unsent(transport, id), sqe);
        uring_tag(loop, sqe, URING_SEND, (uint64_t)(uintptr_t)buffer);
        loop->sends_prepared++;
    }
    return true;
}

void uring_sent(struct uring_loop *loop, struct buffer *buffer, int32_t result) {
    struct transport *transport = &loop->transport;
    const int error = result < 0 ? -result : 0;
    if (error != 0 && socket_error_is_earlier(error)) {
        errors_take(loop, buffer->endpoint);
    }
    if (error != 0 && is_attached(loop, buffer->endpoint) &&
        proactor_may_retry(transport, buffer, error)) {
        proactor_resend(transport, buffer);
    } else {
        proactor_report_sent(transport, buffer, error);
    }
}
