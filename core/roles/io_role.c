/* core/roles/io_role.c - see io_role.h. This file has the event loop and the requests from the
 * other two roles, and io_receive.c has the receive path. */
#include "core/roles/io_role.h"
#include "base/assert.h"
#include "core/roles/io_role_internal.h"
#include "core/roles/role_loop.h"
#include "core/runtime/view_holders.h"
#include "membership/wire/outbox.h"
#include <string.h>

enum {
    BATCH = 256, /* messages per queue and iteration, so that sends cannot starve receives */
    /* A watermark is granted after a poll that has drained all sockets. Under constant traffic that
     * may never happen, so it is also granted after this many polls, each of which takes at least
     * 32 datagrams per socket. */
    WATERMARK_POLLS = 128,
    /* If every poll delivers this many events, not counting completed sends, the thread is falling
     * behind. */
    POLL_FULL = 16,
    /* A socket buffer of RECEIVE_QUEUE_BYTES holds far more packets than this before it overflows,
     * and all of those are delivered. A quieter socket therefore need not be checked for drops. */
    DROPS_CHECK_PACKETS = 32,
    /* A messenger that has connections asks to be polled at least once a second. */
    UNPOLLED_CHECKS = 5
};

#define ENDPOINT_CHECK_NS (1 * NS_PER_S)

/* Requests from the other roles. */

static bool may_send_to(struct io_role *role, struct henge_node *node,
                        const struct henge_address *address) {
    char text[HENGE_ADDRESS_TEXT_BYTES];
    uint32_t withheld;
    if (networks_contain(&node->networks, address)) {
        return true;
    }
    counter_add(&node->io.dropped_send, 1);
    if (log_pace_is_due(&role->outside, "outside", role->now_ns, &withheld)) {
        log_write(
            &role->runtime->log, HENGE_LOG_WARN,
            "%s: not sending to %s: the address is outside the `networks` setting; add it if it "
            "belongs to a member",
            node->config.name, henge_address_format(address, text));
    }
    return false;
}

static void send_datagram(struct io_role *role, const struct role_message *message) {
    struct buffer *buffer = message->as.buffer;
    struct henge_node *node = role->nodes[message->node];
    /* The node is NULL if its ATTACH has not arrived yet. */
    if (node == NULL || !may_send_to(role, node, &buffer->peer)) {
        io_role_return_sent(role, buffer);
        return;
    }
    const struct seal_envelope envelope = {
        .key_id = buffer->key_id,
        .channel = buffer->channel,
        .receiver =
            replay_guard_receiver_of(&node->replay_guard, &role->heard, buffer, role->now_ns),
        .generation = buffer->destination_generation,
        .run = seal_run_towards(&node->replay_guard.run, &buffer->peer)};
    buffer->packet_bytes = (uint32_t)seal_close(
        io_keyring(role), runtime_sender(role->runtime, &role->sender, role->now_ns), &envelope,
        buffer->packet, buffer->payload_bytes);
    if (!transport_send(role->runtime->transport, buffer)) {
        counter_add(&node->io.dropped_send, 1);
        io_role_return_sent(role, buffer);
        return;
    }
    counter_add(&node->io.packets_sent, 1);
    counter_add(&node->io.bytes_sent, buffer->packet_bytes);
}

static uint8_t channel_of(enum buffer_holder holder) {
    return holder == BUFFER_HOLDER_DETECTOR ? CHANNEL_DETECTOR : CHANNEL_GOSSIP;
}

static void request_stream(struct io_role *role, enum buffer_holder from,
                           const struct role_message *message) {
    struct henge_node *node = role->nodes[message->node];
    const struct henge_address *address = &message->as.request.address;
    const uint64_t generation = message->as.request.generation;
    const uint64_t request_token = message->as.request.request_token;
    ASSERT(node); /* only an attached node makes requests */
    const struct seal_envelope envelope = {
        .channel = channel_of(from),
        .receiver = from == BUFFER_HOLDER_DETECTOR /* a PING: see replay_guard_receiver_of */
                        ? seal_address_tag(address)
                        : replay_guard_receiver(&role->heard, address, generation, role->now_ns),
        .generation = generation,
        .run = seal_run_towards(&node->replay_guard.run, address)};
    if (may_send_to(role, node, address) &&
        stream_request(role->hub, node->endpoint, address, &envelope,
                       message->as.request.stream_payload, message->as.request.stream_payload_bytes,
                       message->as.request.stream_payload_token, request_token)) {
        counter_add(&node->io.streams_opened, 1);
        return;
    }
    counter_add(&node->io.streams_failed, 1);
    io_role_payload_done(role, from, node->id, message->as.request.stream_payload_token);
    if (request_token != 0) {
        io_role_stream_ended(role, from, node->id, request_token, true);
    }
}

static void answer_stream(struct io_role *role, enum buffer_holder from,
                          const struct role_message *message) {
    ASSERT(role->nodes[message->node]);
    if (!stream_answer(role->hub, message->as.answer.stream, channel_of(from),
                       message->as.answer.stream_payload, message->as.answer.stream_payload_bytes,
                       message->as.answer.stream_payload_token)) {
        io_role_payload_done(role, from, message->node, message->as.answer.stream_payload_token);
    }
}

static void attach(struct io_role *role, uint32_t id) {
    struct henge_runtime *runtime = role->runtime;
    struct henge_node *node = runtime_node(runtime, id);
    role->nodes[id] = node;
    replay_guard_init(&node->replay_guard, &node->config, &node->address, &runtime->memory);
    role->endpoints[node->endpoint] = (struct io_endpoint){.node = node};
    endpoint_attach(runtime->transport, node->endpoint);
    struct role_message message = {.kind = ROLE_ATTACHED, .node = id};
    io_role_notify(role, BUFFER_HOLDER_GOSSIP, &message);
}

static void detach(struct io_role *role, uint32_t id) {
    const uint32_t waiting = queue_count(role->runtime->queues.gossip_to_io);
    role->detaches[id] =
        (struct io_detach){.stage = DETACH_ASKED, .after = role->gossip_taken + waiting};
    role->detaches_count++;
}

static void detaches_step(struct io_role *role) {
    for (uint32_t id = 0; id < role->runtime->sizes.nodes && role->detaches_count > 0; id++) {
        struct io_detach *detach = &role->detaches[id];
        if (detach->stage == DETACH_ASKED && role->gossip_taken >= detach->after) {
            detach->stage = DETACH_CLOSING;
            endpoint_close(role->runtime->transport, role->nodes[id]->endpoint);
        } else if (detach->stage == DETACH_CLOSED) {
            struct role_message message = {.kind = ROLE_DETACHED, .node = id};
            detach->stage = DETACH_NONE;
            role->detaches_count--;
            io_role_notify(role, BUFFER_HOLDER_GOSSIP, &message);
        }
    }
}

static void on_message(struct io_role *role, enum buffer_holder from,
                       const struct role_message *message) {
    switch (message->kind) {
    case ROLE_SEND:
        send_datagram(role, message);
        break;
    case ROLE_FLUSH:
        role->watermark_wanted[from] = true;
        role->watermark_polls = 0;
        break;
    case ROLE_STREAM_REQUEST:
        request_stream(role, from, message);
        break;
    case ROLE_STREAM_ANSWER:
        answer_stream(role, from, message);
        break;
    case ROLE_ATTACH:
        attach(role, message->node);
        break;
    case ROLE_DETACH:
        detach(role, message->node);
        break;
    default:
        ASSERT(false && "unexpected message for the I/O role");
    }
}

static void take_back(struct io_role *role, struct queue *returns, enum buffer_holder holder) {
    struct buffer *buffer;
    while (queue_pop(returns, &buffer)) {
        if (buffer->stream != 0) {
            role->frames_held[holder]--;
            stream_buffer_give(role->hub, buffer);
        } else {
            role->held[holder]--;
            transport_recycle(role->runtime->transport, buffer);
        }
    }
}

/* The hub does not say which role the rejected frame was for, so capacity in either is enough. */
static bool has_frame_capacity(const struct io_role *role) {
    const uint32_t *quota = role->runtime->sizes.frames_quota;
    return role->frames_held[BUFFER_HOLDER_GOSSIP] < quota[BUFFER_HOLDER_GOSSIP] ||
           role->frames_held[BUFFER_HOLDER_DETECTOR] < quota[BUFFER_HOLDER_DETECTOR];
}

/* Copies the transport's and the kernel's counters. It needs no timer, because nothing is dropped
 * unless something arrives. */
/* A messenger that is not polled cannot report that itself. */
static void messengers_check(const struct henge_node *node) {
    /* Relaxed: this thread has acquired the table before, to give it a connection. */
    struct inboxes *inboxes = atomic_load_explicit(&node->inboxes, memory_order_relaxed);
    for (uint32_t index = 0; index < INBOXES_MAX; index++) {
        struct inbox *inbox = &inboxes->all[index];
        char name[READER_NAME_BYTES];
        if (inbox_is_neglected(inbox, UNPOLLED_CHECKS)) {
            log_write(&node->runtime->log, HENGE_LOG_WARN,
                      "%s: messenger \"%s\" of service %u has incoming connections, but has not "
                      "been polled for %d s or more, so requests to it time out; poll it, or set "
                      "is_client if its thread only sends",
                      node->config.name,
                      reader_name(atomic_load_explicit(&inbox->reader, memory_order_relaxed), name),
                      atomic_load_explicit(&inbox->service, memory_order_relaxed),
                      UNPOLLED_CHECKS - 1);
        }
    }
}

static void endpoints_check(struct io_role *role) {
    if (role->now_ns < role->check_due_ns) {
        return;
    }
    role->check_due_ns = role->now_ns + ENDPOINT_CHECK_NS;
    struct transport_counters transport;
    transport_counters_get(role->runtime->transport, &transport);
    counter_set(&role->runtime->receive_stalls, transport.receive_stalls);
    counter_set(&role->runtime->streams_refused, transport.streams_refused);
    for (uint32_t id = 0; id < role->runtime->sizes.nodes; id++) {
        struct io_endpoint *endpoint = &role->endpoints[id];
        if (endpoint->unchecked >= DROPS_CHECK_PACKETS &&
            role->detaches[endpoint->node->id].stage == DETACH_NONE) {
            endpoint->unchecked = 0;
            counter_set(&endpoint->node->io.dropped_kernel,
                        endpoint_drops(role->runtime->transport, id));
        }
        if (endpoint->has_served) {
            messengers_check(endpoint->node);
        }
    }
}

static void step(void *context, uint64_t now_ns) {
    struct io_role *role = context;
    const struct role_queues *queues = &role->runtime->queues;
    struct role_message message;
    role->now_ns = now_ns;
    (void)io_keyring(role); /* for the hub */
    take_back(role, queues->gossip_returns, BUFFER_HOLDER_GOSSIP);
    take_back(role, queues->detector_returns, BUFFER_HOLDER_DETECTOR);
    for (uint32_t i = 0; i < BATCH && queue_pop(queues->detector_to_io, &message); i++) {
        on_message(role, BUFFER_HOLDER_DETECTOR, &message);
    }
    for (uint32_t i = 0; i < BATCH && queue_pop(queues->gossip_to_io, &message); i++) {
        role->gossip_taken++;
        on_message(role, BUFFER_HOLDER_GOSSIP, &message);
    }
    if (role->frames_refused && has_frame_capacity(role)) {
        role->frames_refused = false;
        stream_hub_resume(role->hub);
    }
    stream_hub_step(role->hub, now_ns);
    detaches_step(role);
    endpoints_check(role);
    if (now_ns >= role->trim_ns) {
        role->trim_ns = now_ns + BUFFERS_TRIM_NS;
        role_queues_trim(queues, BUFFER_HOLDER_IO);
    }
    roles_wake(role->runtime, ROLE_IO, &role->wakes);
}

static uint64_t deadline(const void *context) {
    return stream_hub_deadline(((const struct io_role *)context)->hub);
}

/* The I/O thread must not sleep while another role waits for the watermark, or while it may be
 * behind. The next poll decides both. */
static bool may_sleep(const struct io_role *role) {
    return !role->watermark_wanted[BUFFER_HOLDER_GOSSIP] &&
           !role->watermark_wanted[BUFFER_HOLDER_DETECTOR] &&
           counter_get(&role->runtime->backlog_since_ns) == 0;
}

/* Returned buffers wake the I/O thread in batches, but one is enough if a stream is waiting for a
 * frame buffer. */
static bool has_returns(const struct io_role *role, const struct queue *returns,
                        enum buffer_holder holder) {
    bool is_waited_for = role->frames_refused || stream_hub_is_short(role->hub);
    uint32_t due = is_waited_for ? 1 : role->runtime->sizes.returns_wake[holder];
    return queue_count(returns) >= due;
}

static bool has_input(const void *context) {
    const struct io_role *role = context;
    const struct role_queues *queues = &role->runtime->queues;
    return !may_sleep(role) || queue_count(queues->gossip_to_io) > 0 ||
           queue_count(queues->detector_to_io) > 0 ||
           has_returns(role, queues->gossip_returns, BUFFER_HOLDER_GOSSIP) ||
           has_returns(role, queues->detector_returns, BUFFER_HOLDER_DETECTOR);
}

/* Notifies the waiting roles that everything received before this time is now in their queues. */
static void watermark_grant(struct io_role *role, uint64_t now_ns, bool is_all) {
    bool *wanted = role->watermark_wanted;
    if (!wanted[BUFFER_HOLDER_GOSSIP] && !wanted[BUFFER_HOLDER_DETECTOR]) {
        return;
    }
    if (role->watermark_polls++ == 0) {
        role->watermark_from_ns = now_ns;
    }
    if (!is_all && role->watermark_polls < WATERMARK_POLLS) {
        return;
    }
    struct role_message message = {.kind = ROLE_WATERMARK};
    message.as.time_ns = is_all ? now_ns : role->watermark_from_ns;
    for (int holder = BUFFER_HOLDER_GOSSIP; holder <= BUFFER_HOLDER_DETECTOR; holder++) {
        if (wanted[holder]) {
            wanted[holder] = false;
            io_role_notify(role, (enum buffer_holder)holder, &message);
        }
    }
    role->watermark_polls = 0;
}

/* Written only when it changes, because the other threads read it in every iteration. */
static void backlog_note(struct io_role *role, bool is_full) {
    counter *since_ns = &role->runtime->backlog_since_ns;
    if (is_full != (counter_get(since_ns) != 0)) {
        counter_set(since_ns, is_full ? runtime_now_ns(role->runtime) : 0);
    }
}

/* Polls the transport once: delivers what has arrived, and sends what was written. */
static void wait_for_packets(void *context, uint64_t now_ns, uint64_t timeout_ns) {
    struct io_role *role = context;
    struct transport *transport = role->runtime->transport;
    role->now_ns = now_ns;
    role->sent = 0;
    const uint32_t delivered = transport_poll(transport, now_ns, timeout_ns);
    watermark_grant(role, now_ns, !transport_is_behind(transport));
    role->has_delivered = delivered > role->sent;
    backlog_note(role, delivered - role->sent >= POLL_FULL);
    roles_wake(role->runtime, ROLE_IO, &role->wakes);
}

/* The last poll may have left work for the next step, such as a closed endpoint. */
static uint64_t due(void *context) {
    const struct io_role *role = context;
    return role->has_delivered ? 0 : transport_due(role->runtime->transport);
}

static bool begin(void *context) {
    struct io_role *role = context;
    const struct transport_sink sink = io_transport_sink(role);
    return transport_adopt(role->runtime->transport, &sink) == HENGE_OK;
}

struct thread_role io_role_thread_role(struct io_role *role) {
    return (struct thread_role){.context = role,
                                .step = step,
                                .deadline = deadline,
                                .has_input = has_input,
                                .begin = begin,
                                .wait = wait_for_packets,
                                .due = due,
                                .steps = &role->runtime->steps[ROLE_IO]};
}

static struct stream_hub *hub_create(struct io_role *role) {
    struct henge_runtime *runtime = role->runtime;
    const struct stream_hub_settings settings = {.transport = runtime->transport,
                                                 .keyring = io_keyring(role),
                                                 .streams_max = runtime->sizes.streams,
                                                 .other_streams_max =
                                                     runtime->sizes.messenger_streams,
                                                 .buffers = runtime->sizes.frames,
                                                 .endpoints_max = runtime->sizes.nodes};
    const struct stream_sink sink = io_stream_sink(role);
    return stream_hub_create(&settings, &sink, &runtime->memory);
}

struct io_role *io_role_create(struct henge_runtime *runtime) {
    struct memory *memory = &runtime->memory;
    uint32_t nodes = runtime->sizes.nodes;
    struct io_role *role = memory_alloc_zeroed(memory, sizeof(*role), HENGE_MEMORY_CORE);
    if (role == NULL) {
        return NULL;
    }
    role->runtime = runtime;
    role->refusals.log = &runtime->log;
    role->nodes = memory_alloc_array(memory, nodes, sizeof(*role->nodes), HENGE_MEMORY_CORE);
    role->stream_sinks = memory_alloc_array(memory, pool_sizes_all_streams(&runtime->sizes),
                                            sizeof(*role->stream_sinks), HENGE_MEMORY_CORE);
    role->detaches = memory_alloc_array(memory, nodes, sizeof(*role->detaches), HENGE_MEMORY_CORE);
    role->endpoints =
        memory_alloc_array(memory, nodes, sizeof(*role->endpoints), HENGE_MEMORY_CORE);
    if (role->nodes == NULL || role->detaches == NULL || role->stream_sinks == NULL ||
        role->endpoints == NULL || (role->hub = hub_create(role)) == NULL) {
        io_role_destroy(role);
        return NULL;
    }
    return role;
}

void io_role_destroy(struct io_role *role) {
    struct memory *memory = &role->runtime->memory;
    uint32_t nodes = role->runtime->sizes.nodes;
    if (role->hub != NULL) {
        stream_hub_destroy(role->hub);
    }
    memory_release(memory, role->endpoints, nodes * sizeof(*role->endpoints), HENGE_MEMORY_CORE);
    memory_release(memory, role->nodes, nodes * sizeof(*role->nodes), HENGE_MEMORY_CORE);
    memory_release(memory, role->stream_sinks,
                   pool_sizes_all_streams(&role->runtime->sizes) * sizeof(*role->stream_sinks),
                   HENGE_MEMORY_CORE);
    memory_release(memory, role->detaches, nodes * sizeof(*role->detaches), HENGE_MEMORY_CORE);
    explicit_bzero(&role->keys, sizeof(role->keys));
    memory_release(memory, role, sizeof(*role), HENGE_MEMORY_CORE);
}
