/* core/roles/io_receive.c - the receive path: the callbacks of the transport and of the stream
 * hub. */
#include "base/assert.h"
#include "base/prefetch.h"
#include "core/roles/io_role.h"
#include "core/roles/io_role_internal.h"
#include "membership/wire/outbox.h"
#include <string.h>

static struct henge_node *node_of(struct io_role *role, uint32_t endpoint) {
    return endpoint < role->runtime->sizes.nodes ? role->endpoints[endpoint].node : NULL;
}

static void packet_hand_over(struct io_role *role, struct henge_node *node, struct buffer *buffer,
                             enum buffer_holder holder) {
    struct role_message message = {.kind = ROLE_PACKET, .node = node->id};
    buffer->holder = (uint8_t)holder;
    message.as.buffer = buffer;
    io_role_notify(role, holder, &message);
}

/* Returns the role that a channel belongs to, or BUFFER_HOLDER_IO if there is none. */
static enum buffer_holder holder_of(uint8_t channel) {
    if (channel == CHANNEL_GOSSIP) {
        return BUFFER_HOLDER_GOSSIP;
    }
    return channel == CHANNEL_DETECTOR ? BUFFER_HOLDER_DETECTOR : BUFFER_HOLDER_IO;
}

static const char unknown_channel_text[] =
    "their type is unknown to this version of henge; the sender runs a newer one";

/* Each connection comes from a different port, so for a stream only the host is logged. */
static void log_refused(struct io_role *role, const struct henge_node *node,
                        struct henge_address sender, bool is_stream, const char *why) {
    sender.port = is_stream ? 0 : sender.port;
    refusal_log_write(&role->refusals, node->config.name, &sender, why, role->now_ns);
}

static void refuse(struct io_role *role, struct henge_node *node, struct henge_address sender,
                   bool is_stream, enum seal_refusal refusal) {
    counter_add(&node->io.refused[refusal], 1);
    log_refused(role, node, sender, is_stream, seal_refusal_text(refusal));
}

/* Runs the replay check and counts its result. A packet for another node is not logged, because
 * every restart causes some. */
static enum replay_guard_result check_replay(struct io_role *role, struct henge_node *node,
                                             const struct buffer *buffer,
                                             const struct seal_opened *opened) {
    const bool is_frame = buffer->stream != 0;
    const enum replay_guard_result result = replay_guard_check(
        &node->replay_guard, opened, is_frame, role->now_ns + role->sender.ahead_ns);
    switch (result) {
    case REPLAY_GUARD_CHALLENGE:
        counter_add(&node->io.challenges, 1);
        break;
    case REPLAY_GUARD_REPLAYED:
        refuse(role, node, buffer->peer, is_frame, SEAL_REFUSED_REPLAY);
        break;
    case REPLAY_GUARD_OLD_VERSION:
        refuse(role, node, buffer->peer, is_frame, SEAL_REFUSED_OLD_VERSION);
        break;
    case REPLAY_GUARD_MISDIRECTED:
        counter_add(&node->io.misdirected, 1);
        break;
    case REPLAY_GUARD_NO_MEMORY:
        counter_add(&node->io.dropped_quota, 1);
        break;
    default:
        break;
    }
    return result;
}

static bool datagram_open(struct io_role *role, struct henge_node *node, struct buffer *buffer) {
    struct seal_opened opened;
    /* These loads overlap with decrypting the packet. */
    PREFETCH_FIELDS(node, id, id);
    PREFETCH_FIELDS(node, networks.count, networks.count);
    replay_window_prefetch(&node->replay_guard.window,
                           seal_claimed_run(buffer->packet, buffer->packet_bytes));
    role->endpoints[buffer->endpoint].unchecked++;
    counter_add(&node->io.packets_received, 1);
    counter_add(&node->io.bytes_received, buffer->packet_bytes);
    if (!networks_contain(&node->networks, &buffer->peer)) {
        refuse(role, node, buffer->peer, false, SEAL_REFUSED_NETWORK);
        return false;
    }
    if (!seal_open(io_keyring(role), buffer->packet, buffer->packet_bytes, &opened)) {
        refuse(role, node, buffer->peer, false,
               seal_refusal_of(io_keyring(role), buffer->packet, buffer->packet_bytes));
        return false;
    }
    buffer_opened(buffer, &opened);
    buffer->stream = 0;
    const enum replay_guard_result result = check_replay(role, node, buffer, &opened);
    if (!replay_guard_is_new(result)) {
        return false;
    }
    transport_trust(role->runtime->transport, buffer);
    heard_runs_note(&role->heard, buffer, role->now_ns);
    /* The gossip role sends these back, since it has the buffers for that. */
    if (result == REPLAY_GUARD_CHALLENGE || result == REPLAY_GUARD_REPEAT) {
        const bool is_challenge = result == REPLAY_GUARD_CHALLENGE;
        buffer->is_returned = true;
        buffer->channel = is_challenge ? CHANNEL_CHALLENGE : CHANNEL_GOSSIP;
        buffer->destination_generation = is_challenge ? opened.counter : 0;
    }
    return result != REPLAY_GUARD_LATE;
}

static void on_datagram(void *context, struct buffer *buffer) {
    struct io_role *role = context;
    struct henge_node *node = node_of(role, buffer->endpoint);
    if (node == NULL || !datagram_open(role, node, buffer)) {
        transport_recycle(role->runtime->transport, buffer);
        return;
    }
    const enum buffer_holder holder =
        buffer->is_returned ? BUFFER_HOLDER_GOSSIP : holder_of(buffer->channel);
    if (holder == BUFFER_HOLDER_IO) {
        counter_add(&node->io.unknown_channel, 1);
        log_refused(role, node, buffer->peer, false, unknown_channel_text);
        transport_recycle(role->runtime->transport, buffer);
        return;
    }
    if (role->held[holder] >= role->runtime->sizes.received_quota[holder]) {
        counter_add(&node->io.dropped_quota, 1);
        transport_recycle(role->runtime->transport, buffer);
        return;
    }
    role->held[holder]++;
    packet_hand_over(role, node, buffer, holder);
}

bool io_role_has_messenger_stream(const struct io_role *role) {
    return transport_streams_count(role->runtime->transport) - stream_hub_count(role->hub) <
           role->runtime->sizes.messenger_streams;
}

/* A member has sent a messenger handshake: one of this node's messengers takes the connection. */
static void connection_hand_over(struct io_role *role, struct henge_node *node,
                                 const struct buffer *buffer) {
    struct transport *transport = role->runtime->transport;
    const bool is_shared = runtime_has_loop(role->runtime);
    const bool has_capacity = !is_shared || io_role_has_messenger_stream(role);
    /* Acquire: pairs with the exchange that published it (services/messenger/messenger.c). */
    struct inboxes *inboxes = atomic_load_explicit(&node->inboxes, memory_order_acquire);
    struct inbox_connection connection = {.peer = buffer->peer,
                                          .key_id = buffer->key_id,
                                          .destination_generation = buffer->destination_generation,
                                          .hello_bytes = buffer->payload_bytes};
    if (buffer->payload_bytes > sizeof(connection.hello) ||
        !stream_release(role->hub, buffer->stream)) {
        stream_abort(role->hub, buffer->stream);
        return;
    }
    memcpy(connection.hello, buffer->packet + SEAL_HEADER_BYTES, buffer->payload_bytes);
    connection.stream = buffer->stream;
    connection.descriptor = is_shared ? -1 : stream_detach(transport, buffer->stream);
    if (!is_shared && connection.descriptor < 0) { /* the stream is being closed */
        inbox_connection_discard(transport, &connection);
    } else if (inboxes == NULL || !has_capacity || !inboxes_give(inboxes, transport, &connection)) {
        inbox_connection_refuse(transport, &connection);
    } else {
        role->endpoints[buffer->endpoint].has_served = true;
    }
}

static bool admits(void *context, const struct buffer *buffer, const struct seal_opened *opened) {
    struct io_role *role = context;
    struct henge_node *node = node_of(role, buffer->endpoint);
    if (node == NULL) {
        return false;
    }
    const struct seal_opened frame = replay_guard_readdress(&node->replay_guard, buffer, opened);
    return replay_guard_is_new(check_replay(role, node, buffer, &frame));
}

static bool on_frame(void *context, struct buffer *buffer) {
    struct io_role *role = context;
    struct henge_node *node = node_of(role, buffer->endpoint);
    enum buffer_holder holder = holder_of(buffer->channel);
    if (node != NULL && buffer->channel == CHANNEL_MESSENGER) {
        connection_hand_over(role, node, buffer);
        stream_buffer_give(role->hub, buffer);
        return true;
    }
    if (node == NULL || holder == BUFFER_HOLDER_IO) {
        if (node != NULL) {
            counter_add(&node->io.unknown_channel, 1);
            log_refused(role, node, buffer->peer, true, unknown_channel_text);
        }
        stream_buffer_give(role->hub, buffer);
        return true;
    }
    if (role->frames_held[holder] >= role->runtime->sizes.frames_quota[holder]) {
        role->frames_refused = true;
        return false;
    }
    role->frames_held[holder]++;
    counter_add(&node->io.packets_received, 1);
    counter_add(&node->io.bytes_received, buffer->packet_bytes);
    packet_hand_over(role, node, buffer, holder);
    return true;
}

static void on_forged(void *context, uint32_t endpoint, const struct henge_address *peer,
                      enum seal_refusal refusal) {
    struct io_role *role = context;
    struct henge_node *node = node_of(role, endpoint);
    if (node != NULL) {
        refuse(role, node, *peer, true, refusal);
    }
}

static void on_sent(void *context, struct buffer *buffer, int error) {
    struct io_role *role = context;
    struct henge_node *node = node_of(role, buffer->endpoint);
    role->sent++;
    if (node != NULL && error != 0) {
        counter_add(&node->io.dropped_send, 1);
    }
    io_role_return_sent(role, buffer);
}

/* This is only a hint, so it is dropped if the detector falls behind. At most IO_REFUSALS_MAX are
 * queued, which always leaves space for packets. */
static void on_refused(void *context, uint32_t endpoint, const struct henge_address *peer) {
    struct io_role *role = context;
    struct henge_node *node = node_of(role, endpoint);
    if (node != NULL && queue_count(role->runtime->queues.io_to_detector) < IO_REFUSALS_MAX) {
        struct role_message message = {.kind = ROLE_REFUSED, .node = node->id};
        message.as.address = *peer;
        io_role_notify(role, BUFFER_HOLDER_DETECTOR, &message);
    }
}

static void on_accepted(void *context, uint32_t endpoint, uint32_t stream,
                        const struct henge_address *peer) {
    struct io_role *role = context;
    struct henge_node *node = node_of(role, endpoint);
    if (node != NULL) {
        counter_add(&node->io.streams_accepted, 1);
    }
    stream_hub_accepted(role->hub, endpoint, stream, peer);
    if (node != NULL && !networks_contain(&node->networks, peer)) {
        refuse(role, node, *peer, true, SEAL_REFUSED_NETWORK);
        stream_abort(role->hub, stream);
    }
}

/* Returns the sink of the messenger that owns the stream, or NULL if the hub does. */
static const struct transport_sink *sink_of(const struct io_role *role, uint32_t stream) {
    return role->stream_sinks[stream_id_slot(stream)];
}

void io_role_stream_claim(struct io_role *role, uint32_t stream,
                          const struct transport_sink *sink) {
    role->stream_sinks[stream_id_slot(stream)] = sink;
}

static void on_connected(void *context, uint32_t stream, int error) {
    struct io_role *role = context;
    const struct transport_sink *sink = sink_of(role, stream);
    if (sink == NULL) {
        stream_hub_connected(role->hub, stream, error);
        return;
    }
    if (error != 0) { /* the stream has ended */
        io_role_stream_claim(role, stream, NULL);
    }
    sink->on_connected(sink->context, stream, error);
}

static void on_read(void *context, uint32_t stream, int32_t bytes) {
    struct io_role *role = context;
    const struct transport_sink *sink = sink_of(role, stream);
    if (sink == NULL) {
        stream_hub_read(role->hub, stream, bytes);
    } else {
        sink->on_read(sink->context, stream, bytes);
    }
}

static void on_written(void *context, uint32_t stream, int32_t bytes) {
    struct io_role *role = context;
    const struct transport_sink *sink = sink_of(role, stream);
    if (sink == NULL) {
        stream_hub_written(role->hub, stream, bytes);
    } else {
        sink->on_written(sink->context, stream, bytes);
    }
}

static void on_closed(void *context, uint32_t stream) {
    struct io_role *role = context;
    const struct transport_sink *sink = sink_of(role, stream);
    if (sink == NULL) {
        stream_hub_closed(role->hub, stream);
        return;
    }
    io_role_stream_claim(role, stream, NULL);
    sink->on_closed(sink->context, stream);
}

/* The endpoint has no I/O in flight any more, and may now be reused by another node. */
static void on_endpoint_closed(void *context, uint32_t endpoint) {
    struct io_role *role = context;
    const struct henge_node *node = node_of(role, endpoint);
    ASSERT(node != NULL && !stream_hub_is_using(role->hub, endpoint));
    role->detaches[node->id].stage = DETACH_CLOSED;
    role->nodes[node->id] = NULL;
    role->endpoints[endpoint] = (struct io_endpoint){0};
}

static void on_bytes_sent(void *context, uint32_t endpoint, uint32_t bytes) {
    struct henge_node *node = node_of(context, endpoint);
    if (node != NULL) {
        counter_add(&node->io.bytes_sent, bytes);
    }
}

static void on_stream_payload_done(void *context, uint32_t endpoint, uint8_t channel,
                                   uint64_t stream_payload_token) {
    struct io_role *role = context;
    struct henge_node *node = node_of(role, endpoint);
    ASSERT(node); /* a node stays attached until all its streams have closed */
    io_role_payload_done(role, holder_of(channel), node->id, stream_payload_token);
}

static void on_stream_ended(void *context, uint32_t endpoint, uint32_t stream, uint8_t channel,
                            uint64_t request_token, bool failed) {
    struct io_role *role = context;
    struct henge_node *node = node_of(role, endpoint);
    (void)stream;
    if (node == NULL) {
        return;
    }
    if (failed) {
        counter_add(&node->io.streams_failed, 1);
    }
    if (request_token != 0) {
        io_role_stream_ended(role, holder_of(channel), node->id, request_token, failed);
    }
}

/* Reads the clock, because streams are also written after a sleep, when the loop's timestamp is
 * stale. */
static struct seal_sender *sender_of(void *context) {
    struct io_role *role = context;
    return runtime_sender(role->runtime, &role->sender, runtime_now_ns(role->runtime));
}

struct transport_sink io_transport_sink(struct io_role *role) {
    return (struct transport_sink){
        .context = role,
        .on_datagram = on_datagram,
        .on_sent = on_sent,
        .on_refused = on_refused,
        .on_accepted = on_accepted,
        .on_connected = on_connected,
        .on_read = on_read,
        .on_written = on_written,
        .on_closed = on_closed,
        .on_endpoint_closed = on_endpoint_closed,
    };
}

struct stream_sink io_stream_sink(struct io_role *role) {
    return (struct stream_sink){
        .context = role,
        .admits = admits,
        .on_frame = on_frame,
        .on_forged = on_forged,
        .on_bytes_sent = on_bytes_sent,
        .on_stream_payload_done = on_stream_payload_done,
        .on_stream_ended = on_stream_ended,
        .sender_of = sender_of,
    };
}
