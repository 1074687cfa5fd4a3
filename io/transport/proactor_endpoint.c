/* io/transport/proactor_endpoint.c - the endpoint and datagram operations that drivers, streams and
 * the TCP pool call. See proactor.h. */
#include "io/transport/proactor.h"
#include "io/transport/socket.h"

enum {
    REFUSAL_BATCH = 16,
    /* Attempts per datagram, when the call reports errors from earlier ones. If N datagrams before
     * it in a batch were refused, each attempt reports half of them. */
    SEND_TRIES = 10
};

void proactor_endpoint_settle(struct transport *transport, uint32_t id) {
    struct proactor_endpoint *endpoint = &transport->endpoints[id];
    if (endpoint->in_flight == 0 && proactor_endpoint_state(transport, id) == ENDPOINT_CLOSING &&
        list_is_empty(&endpoint->streams)) {
        list_remove(&endpoint->work);
        list_insert_last(&transport->endpoints_ended, &endpoint->work);
    }
}

void proactor_endpoint_done(struct transport *transport, uint32_t endpoint) {
    transport->endpoints[endpoint].in_flight--;
    proactor_endpoint_settle(transport, endpoint);
}

static void schedule(struct transport *transport, struct proactor_endpoint *endpoint) {
    if (list_is_empty(&endpoint->work)) {
        list_insert_last(&transport->endpoint_work, &endpoint->work);
    }
}

void proactor_resend(struct transport *transport, struct buffer *buffer) {
    struct proactor_endpoint *endpoint = &transport->endpoints[buffer->endpoint];
    buffer_queue_append(&endpoint->unsent, buffer);
    if (!endpoint->is_blocked) {
        schedule(transport, endpoint);
    }
}

bool proactor_may_retry(struct transport *transport, struct buffer *buffer, int error) {
    return (socket_error_is_earlier(error) && ++buffer->tries < SEND_TRIES) ||
           reply_source_forget(transport->reply_sources, buffer);
}

/* The error is stored in a buffer field that belongs to the transport until on_sent. */
void proactor_sent(struct transport *transport, struct buffer *buffer, int error) {
    buffer->message.msg_flags = error;
    buffer_queue_append(&transport->sent, buffer);
}

void proactor_report_sent(struct transport *transport, struct buffer *buffer, int error) {
    transport->sends--;
    proactor_endpoint_done(transport, buffer->endpoint);
    transport->counters.sends_failed += error != 0 ? 1 : 0;
    transport->delivered++;
    transport->sink.on_sent(transport->sink.context, buffer, error);
}

void proactor_endpoint_ready(struct transport *transport, uint32_t id) {
    struct proactor_endpoint *endpoint = &transport->endpoints[id];
    endpoint->is_blocked = false;
    if (endpoint->unsent.first != NULL &&
        proactor_endpoint_state(transport, id) == ENDPOINT_ATTACHED) {
        schedule(transport, endpoint);
    }
}

socklen_t proactor_peer_name(const struct transport *transport, uint32_t endpoint,
                             const struct henge_address *peer, struct sockaddr_storage *name_out) {
    const uint32_t link =
        atomic_load_explicit(&transport->endpoints[endpoint].link, memory_order_relaxed);
    return sockaddr_of_address(peer, link, name_out);
}

bool proactor_message(const struct transport *transport, struct buffer *buffer) {
    buffer->vector = (struct iovec){.iov_base = buffer->packet, .iov_len = buffer->packet_bytes};
    buffer->message = (struct msghdr){
        .msg_name = &buffer->socket_address, .msg_iov = &buffer->vector, .msg_iovlen = 1};
    buffer->message.msg_namelen =
        proactor_peer_name(transport, buffer->endpoint, &buffer->peer, &buffer->socket_address);
    if (transport->has_local) {
        reply_source_set(transport->reply_sources, buffer);
    }
    return buffer->message.msg_namelen > 0;
}

bool proactor_sender_set(struct buffer *buffer, const struct sockaddr_storage *name, void *control,
                         size_t control_bytes) {
    buffer->link = link_of_sockaddr(name);
    buffer->has_local = false;
    if (control_bytes > 0) {
        reply_source_read(buffer, control, control_bytes);
    }
    return address_of_sockaddr(name, &buffer->peer);
}

void proactor_datagram(struct transport *transport, uint32_t endpoint, struct buffer *buffer) {
    buffer->received_ns = transport->now_ns;
    buffer->endpoint = endpoint;
    buffer->stream = 0;
    buffer->next = NULL;
    transport->delivered++;
    transport->sink.on_datagram(transport->sink.context, buffer);
}

void proactor_refused(struct transport *transport, uint32_t endpoint,
                      const struct henge_address *peer) {
    transport->counters.refusals++;
    if (transport->sink.on_refused != NULL) {
        transport->sink.on_refused(transport->sink.context, endpoint, peer);
    }
}

void proactor_refusals(struct transport *transport, uint32_t endpoint) {
    const int descriptor = transport->endpoints[endpoint].datagram_socket;
    struct henge_address peers[REFUSAL_BATCH];
    uint32_t count;
    do {
        count = socket_refusals(descriptor, peers, REFUSAL_BATCH);
        for (uint32_t i = 0; i < count; i++) {
            proactor_refused(transport, endpoint, &peers[i]);
        }
    } while (count == REFUSAL_BATCH);
}
