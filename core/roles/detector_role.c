/* core/roles/detector_role.c - see detector_role.h. */
#include "core/roles/detector_role.h"
#include "base/assert.h"
#include "base/clock.h"
#include "core/service/node_hints.h"

enum { BATCH = 256 };
#define APPLICATION_HINTS_INTERVAL_NS (5 * NS_PER_MS)

struct detector_role *detector_role_create(struct henge_runtime *runtime) {
    struct role_queues *queues = &runtime->queues;
    struct detector_role *role =
        memory_alloc_zeroed(&runtime->memory, sizeof(*role), HENGE_MEMORY_CORE);
    if (role != NULL &&
        !role_loop_init(&role->loop, runtime, BUFFER_HOLDER_DETECTOR, queues->io_to_detector,
                        queues->detector_to_io, queues->detector_returns, queues->detector_sent)) {
        detector_role_destroy(role);
        return NULL;
    }
    return role;
}

void detector_role_destroy(struct detector_role *role) {
    struct memory *memory = &role->loop.runtime->memory;
    role_loop_deinit(&role->loop);
    memory_release(memory, role, sizeof(*role), HENGE_MEMORY_CORE);
}

static void on_packet(struct detector_role *role, struct henge_node *node, struct buffer *buffer,
                      uint64_t now_ns) {
    struct role_loop *loop = &role->loop;
    if (node != NULL) {
        struct packet_source source;
        role_loop_receive(loop, buffer, &source);
        loop->current = node;
        detector_receive(node->detector->detector, buffer->packet + SEAL_HEADER_BYTES,
                         buffer->payload_bytes, &source, now_ns, &loop->outbox);
        role_loop_touch(loop, node->id);
    }
    role_loop_return(loop, buffer);
}

static void on_refused(struct detector_role *role, struct henge_node *node,
                       const struct henge_address *peer, uint64_t now_ns) {
    if (node != NULL) {
        detector_refused(node->detector->detector, peer, now_ns);
        role_loop_touch(&role->loop, node->id);
    }
}

/* Forwards ATTACH and DETACH to the I/O thread. The queue is sized for one of each per node (see
 * role_queues.h). */
static void pass_on(struct detector_role *role, const struct role_message *message) {
    bool pushed = queue_push(role->loop.to_io, message);
    ASSERT(pushed);
    role->loop.wakes |= 1u << ROLE_IO;
}

static void on_gossip_message(struct detector_role *role, const struct role_message *message) {
    struct role_loop *loop = &role->loop;
    struct henge_runtime *runtime = loop->runtime;
    struct henge_node *node = loop->nodes[message->node].node;
    switch (message->kind) {
    case ROLE_ATTACH:
        role_loop_attach(loop, runtime_node(runtime, message->node));
        role_loop_touch(loop, message->node);
        pass_on(role, message);
        break;
    case ROLE_DETACH:
        if (node != NULL) {
            /* The detector half is freed on the gossip thread, but its peers are shared with other
             * nodes on this thread, so release them here. */
            detector_peers_clear(node->detector->detector);
        }
        loop->nodes[message->node].node = NULL;
        role_loop_timer_clear(loop, message->node);
        pass_on(role, message);
        break;
    default:
        if (node != NULL) {
            detector_node_message(node->detector, message);
            role_loop_touch(loop, message->node);
        }
    }
}

static void on_io_message(struct detector_role *role, struct henge_node *node,
                          const struct role_message *message, uint64_t now_ns) {
    switch (message->kind) {
    case ROLE_PACKET:
        on_packet(role, node, message->as.buffer, now_ns);
        break;
    case ROLE_WATERMARK:
        role_loop_watermark(&role->loop, message->as.time_ns);
        break;
    case ROLE_REFUSED:
        on_refused(role, node, &message->as.address, now_ns);
        break;
    case ROLE_STREAM_PAYLOAD_DONE:
        if (node != NULL) {
            detector_node_message(node->detector, message);
        }
        break;
    case ROLE_STREAM_ENDED:
        break; /* a failed stream probe is treated as unanswered */
    default:
        ASSERT(false && "unexpected message from the I/O role to the detector role");
    }
}

static void drain(struct detector_role *role, uint64_t now_ns) {
    struct role_queues *queues = &role->loop.runtime->queues;
    struct role_message message;
    (void)role_loop_collect(&role->loop);
    /* Drain everything that is queued now. A peer update takes far less time than a packet, and
     * each gossip packet can produce up to sixty. */
    for (uint32_t left = queue_count(queues->gossip_to_detector);
         left > 0 && queue_pop(queues->gossip_to_detector, &message); left--) {
        on_gossip_message(role, &message);
    }
    struct henge_node *node;
    for (uint32_t i = 0; i < BATCH && role_loop_take(&role->loop, &message, &node); i++) {
        on_io_message(role, node, &message, now_ns);
    }
}

/* Returns whether there were any. */
static bool take_hints(struct role_loop *loop, enum hint_source source, uint64_t now_ns) {
    const uint32_t count =
        runtime_hints_take(loop->runtime, source) ? loop->runtime->sizes.nodes : 0;
    for (uint32_t id = 0; id < count; id++) {
        if (loop->nodes[id].node != NULL &&
            node_hints_deliver(loop->nodes[id].node, source, now_ns)) {
            role_loop_touch(loop, id);
        }
    }
    return count > 0;
}

/* The first hint is taken immediately. Further ones are batched, so that an application cannot keep
 * this thread busy. */
static void take_application_hints(struct detector_role *role, uint64_t now_ns) {
    if (now_ns >= role->hints_held_ns) {
        const bool had_any = take_hints(&role->loop, HINT_FROM_APPLICATION, now_ns);
        role->hints_held_ns = had_any ? now_ns + APPLICATION_HINTS_INTERVAL_NS : 0;
    }
}

/* Measures this thread's lateness and queue occupancy, before either causes acks to be missed. */
static void measure_load(struct detector_role *role, uint64_t now_ns) {
    struct role_loop *loop = &role->loop;
    uint64_t due_ns = heap_deadline(&loop->timers);
    uint32_t waiting = (uint32_t)queue_count(loop->runtime->queues.io_to_detector);
    uint32_t quota = loop->runtime->sizes.received_quota[BUFFER_HOLDER_DETECTOR];
    const uint64_t gap_ns = role_loop_suspended(loop);
    role->lateness_ns = now_ns > due_ns ? now_ns - due_ns : 0;
    role->backlog_ns = runtime_backlog(loop->runtime, now_ns);
    role->inbox_permille = (uint32_t)((uint64_t)waiting * 1000 / quota);
    for (uint32_t id = 0; gap_ns > 0 && id < loop->runtime->sizes.nodes; id++) {
        if (loop->nodes[id].node != NULL) {
            detector_suspended(loop->nodes[id].node->detector->detector, gap_ns);
            role_loop_touch(loop, id);
        }
    }
}

static void report_strain(const struct detector_role *role, struct henge_node *node) {
    uint64_t drops = counter_get(&node->io.dropped_kernel);
    detector_strain(node->detector->detector, role->lateness_ns, role->inbox_permille,
                    drops - node->drops_reported);
    node->drops_reported = drops;
}

static void step(void *context, uint64_t now_ns) {
    struct detector_role *role = context;
    struct role_loop *loop = &role->loop;
    measure_load(role, now_ns);
    drain(role, now_ns);
    (void)take_hints(loop, HINT_FROM_SERVICE, now_ns);
    take_application_hints(role, now_ns);
    role_loop_touch_due(loop, now_ns);
    for (uint32_t i = 0; i < loop->touched_count; i++) {
        struct henge_node *node = role_loop_begin(loop, i);
        if (node == NULL) {
            continue;
        }
        report_strain(role, node);
        detector_backlog(node->detector->detector, role->backlog_ns);
        detector_node_step(node->detector, now_ns, loop->watermark_ns, &loop->outbox);
        role_loop_timer(loop, node->id, detector_node_timer(node->detector), now_ns);
    }
    loop->touched_count = 0;
    if (buffer_pool_trim(&loop->sends, now_ns)) {
        role_queues_trim(&loop->runtime->queues, loop->holder);
    }
    roles_wake(loop->runtime, ROLE_DETECTOR, &loop->wakes);
}

static uint64_t deadline(const void *context) {
    const struct detector_role *role = context;
    const uint64_t timers_ns = heap_deadline(&role->loop.timers);
    return role->hints_held_ns != 0 ? time_earlier(timers_ns, role->hints_held_ns) : timers_ns;
}

static bool has_input(const void *context) {
    const struct detector_role *role = context;
    const struct role_loop *loop = &role->loop;
    const struct role_queues *queues = &loop->runtime->queues;
    return queue_count(queues->gossip_to_detector) > 0 || queue_count(queues->io_to_detector) > 0 ||
           loop->touched_count > 0 || runtime_has_hints(loop->runtime, HINT_FROM_SERVICE) ||
           (role->hints_held_ns == 0 && runtime_has_hints(loop->runtime, HINT_FROM_APPLICATION));
}

struct thread_role detector_role_thread_role(struct detector_role *role) {
    return (struct thread_role){.context = role,
                                .step = step,
                                .deadline = deadline,
                                .has_input = has_input,
                                .steps = &role->loop.runtime->steps[ROLE_DETECTOR]};
}
