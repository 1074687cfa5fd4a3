/* io/epoll/epoll_datagram.c - sends and receives datagrams in batches, with sendmmsg and recvmmsg.
 *
 * When the receive buffers run out, the endpoint stops polling for input, because an unread socket
 * would make every wait return immediately. It stays on the `stalled` list until buffers are
 * returned. */
#include "base/assert.h"
#include "io/epoll/epoll_loop.h"
#include <errno.h>
#include <string.h>

void epoll_receive_init(struct epoll_loop *loop) {
    struct receive_batch *batch = &loop->receive;
    for (uint32_t i = 0; i < RECEIVE_BATCH; i++) {
        batch->messages[i].msg_hdr = (struct msghdr){.msg_name = &batch->names[i],
                                                     .msg_namelen = sizeof(batch->names[i]),
                                                     .msg_iov = &batch->vectors[i],
                                                     .msg_iovlen = 1,
                                                     .msg_control = batch->controls[i],
                                                     .msg_controllen = REPLY_CONTROL_BYTES};
    }
}

/* Refills the batch from the pool. */
static void fill_batch(struct epoll_loop *loop) {
    struct receive_batch *batch = &loop->receive;
    while (batch->count < RECEIVE_BATCH) {
        struct buffer *buffer = buffer_take(&loop->received);
        if (buffer == NULL) {
            break;
        }
        batch->buffers[batch->count] = buffer;
        batch->vectors[batch->count] =
            (struct iovec){.iov_base = buffer->packet, .iov_len = PACKET_BYTES_MAX};
        batch->count++;
    }
}

/* Removes the first `count` buffers, which have been filled, from the batch. */
static void take_filled(struct receive_batch *batch, uint32_t count, struct buffer **filled_out) {
    for (uint32_t i = 0; i < count; i++) {
        struct msghdr *header = &batch->messages[i].msg_hdr;
        struct buffer *buffer = batch->buffers[i];
        buffer->packet_bytes = batch->messages[i].msg_len;
        /* A datagram without a source address cannot be answered. Its family is 0, so deliver drops
         * it. */
        (void)proactor_sender_set(buffer, &batch->names[i], batch->controls[i],
                                  header->msg_controllen);
        header->msg_namelen = sizeof(batch->names[i]);
        header->msg_controllen = REPLY_CONTROL_BYTES;
        filled_out[i] = buffer;
    }
    batch->count -= count;
    memmove(batch->buffers, batch->buffers + count, batch->count * sizeof(batch->buffers[0]));
    memmove(batch->vectors, batch->vectors + count, batch->count * sizeof(batch->vectors[0]));
}

static void stall(struct epoll_loop *loop, uint32_t id) {
    struct epoll_endpoint *endpoint = &loop->endpoints[id];
    loop->transport.counters.receive_stalls++;
    (void)epoll_watch_datagrams(loop, id, endpoint->datagram_events & ~(uint32_t)EPOLLIN);
    list_remove(&endpoint->stalled);
    list_insert_last(&loop->stalled, &endpoint->stalled);
}

void epoll_resume_stalled(struct epoll_loop *loop) {
    uint32_t available = loop->received.free_count + loop->receive.count;
    while (available > 0 && !list_is_empty(&loop->stalled)) {
        struct epoll_endpoint *endpoint =
            LIST_ITEM(loop->stalled.next, struct epoll_endpoint, stalled);
        uint32_t id = (uint32_t)(endpoint - loop->endpoints);
        list_remove(&endpoint->stalled);
        available--;
        if (!epoll_watch_datagrams(loop, id, endpoint->datagram_events | EPOLLIN)) {
            epoll_pause_datagrams(loop, id, "epoll_ctl", errno);
        }
    }
}

static void deliver(struct epoll_loop *loop, uint32_t id, struct buffer *buffer) {
    /* An earlier callback may have closed the endpoint. */
    if (buffer->peer.family == 0 ||
        proactor_endpoint_state(&loop->transport, id) != ENDPOINT_ATTACHED) {
        buffer_give(buffer);
        return;
    }
    proactor_datagram(&loop->transport, id, buffer);
}

static void receive(struct epoll_loop *loop, uint32_t id) {
    struct receive_batch *batch = &loop->receive;
    struct buffer *filled[RECEIVE_BATCH];
    fill_batch(loop);
    if (batch->count == 0) {
        stall(loop, id);
        return;
    }
    int count = recvmmsg(loop->transport.endpoints[id].datagram_socket, batch->messages,
                         batch->count, MSG_DONTWAIT, NULL);
    loop->transport.is_behind |= count < 0 || (uint32_t)count == batch->count;
    if (count < 0) {
        if (errno == ENOMEM || errno == ENOBUFS) {
            epoll_pause_datagrams(loop, id, "receive", errno);
        }
        return; /* other errors belong to earlier sends, and each is reported once */
    }
    take_filled(batch, (uint32_t)count, filled);
    for (int i = 0; i < count; i++) {
        deliver(loop, id, filled[i]);
    }
}

void epoll_datagram_event(struct epoll_loop *loop, uint32_t id, uint32_t events) {
    if (proactor_endpoint_state(&loop->transport, id) != ENDPOINT_ATTACHED) {
        return;
    }
    if ((events & EPOLLERR) != 0) {
        int error = 0;
        socklen_t error_bytes = sizeof(error);
        (void)getsockopt(loop->transport.endpoints[id].datagram_socket, SOL_SOCKET, SO_ERROR,
                         &error, &error_bytes);
        proactor_refusals(&loop->transport, id);
        if (proactor_endpoint_state(&loop->transport, id) != ENDPOINT_ATTACHED) {
            return; /* a callback has closed it */
        }
    }
    if ((events & EPOLLOUT) != 0) {
        (void)epoll_watch_datagrams(loop, id,
                                    loop->endpoints[id].datagram_events & ~(uint32_t)EPOLLOUT);
        proactor_endpoint_ready(&loop->transport, id);
    }
    if ((events & EPOLLIN) != 0) {
        receive(loop, id);
    }
}

void epoll_recycle(struct transport *transport, struct buffer *buffer) {
    ASSERT(buffer->pool == &epoll_loop_of(transport)->received);
    buffer_give(buffer);
}

/* Prepares messages for the first buffers in the queue, without dequeuing them. */
static uint32_t fill_messages(const struct transport *transport, struct buffer *first,
                              struct mmsghdr *messages_out) {
    uint32_t count = 0;
    for (struct buffer *buffer = first; buffer != NULL && count < SEND_BATCH;
         buffer = buffer->next) {
        (void)proactor_message(transport, buffer);
        messages_out[count++].msg_hdr = buffer->message;
    }
    return count;
}

/* Polls for the socket to become writable. If even that fails, the datagram is dropped. */
static bool wait_until_writable(struct epoll_loop *loop, uint32_t id) {
    return epoll_watch_datagrams(loop, id, loop->endpoints[id].datagram_events | EPOLLOUT);
}

bool epoll_endpoint_send(struct transport *transport, uint32_t id) {
    struct epoll_loop *loop = epoll_loop_of(transport);
    const struct buffer_queue *unsent = &transport->endpoints[id].unsent;
    struct mmsghdr messages[SEND_BATCH];
    while (unsent->first != NULL) {
        const uint32_t count = fill_messages(transport, unsent->first, messages);
        int error = 0;
        int sent = -1;
        if (messages[0].msg_hdr.msg_namelen == 0) {
            error = EAFNOSUPPORT; /* without an address, sendmmsg needs a connected socket */
        } else {
            sent = sendmmsg(loop->transport.endpoints[id].datagram_socket, messages, count,
                            MSG_DONTWAIT | MSG_NOSIGNAL);
            error = sent < 0 ? errno : 0;
        }
        if (error == EAGAIN && wait_until_writable(loop, id)) {
            return false;
        }
        if (error != 0 && proactor_may_retry(transport, unsent->first, error)) {
            continue;
        }
        /* An error applies to the first datagram. The next call tries the rest. */
        for (int i = 0; i < (sent < 0 ? 1 : sent); i++) {
            proactor_sent(transport, proactor_next_unsent(transport, id), error);
        }
    }
    return true;
}
