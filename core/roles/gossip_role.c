/* core/roles/gossip_role.c - see gossip_role.h. */
#include "core/roles/gossip_role.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "core/background/view_publisher.h"
#include "core/health/conditions.h"
#include "core/managed/faults/fault_detector.h"
#include "core/health/serving.h"
#include "core/roles/store_departure.h"
#include "core/roles/store_link.h"
#include "core/roles/store_votes.h"
#include "core/roles/store_watch.h"
#include "core/events/subscriptions.h"
#include "core/roles/placement_writer.h"
#include <string.h>

/* The number of messages taken from each queue per loop iteration. The detector may share this
 * thread, and its probes are timed, so an iteration ends early once its packets or its nodes have
 * taken ITERATION_MAX_NS. The rest waits for the next iteration. The clock is read every
 * CLOCK_CHECK_PACKETS packets, and after each node, which may have built a ring. */
enum { BATCH = 256, CLOCK_CHECK_PACKETS = 16 };
#define ITERATION_MAX_NS (5 * NS_PER_MS)

/* The role is overloaded once it has been behind for this long. A single stall contributes less. */
#define OVERLOAD_NS (100 * NS_PER_MS)
#define BEHIND_STEP_MAX_NS (OVERLOAD_NS / 2)
#define BEHIND_MAX_NS (10 * OVERLOAD_NS)

#define WALL_SYNC_NS (10 * NS_PER_S)
/* Each reclamation pass issues a process-wide memory barrier, and reads a cache line per reader.
 * While a thousand nodes are publishing views, it therefore does not run in every iteration. */
#define RECLAIM_FIRST_NS (30 * NS_PER_MS)
#define RECLAIM_LAST_NS (100 * NS_PER_MS)

struct gossip_role *gossip_role_create(struct henge_runtime *runtime) {
    struct role_queues *queues = &runtime->queues;
    struct gossip_role *role =
        memory_alloc_zeroed(&runtime->memory, sizeof(*role), HENGE_MEMORY_CORE);
    if (role == NULL) {
        return NULL;
    }
    role->reclaim_wait_ns = RECLAIM_FIRST_NS;
    role->evict_ns = TIME_NEVER;
    role->controls_due_ns = TIME_NEVER;
    if (!role_loop_init(&role->loop, runtime, BUFFER_HOLDER_GOSSIP, queues->detector_to_gossip,
                        queues->gossip_to_io, queues->gossip_returns, queues->gossip_sent)) {
        gossip_role_destroy(role);
        return NULL;
    }
    key_spread_init(&role->keys, &role->loop);
    return role;
}

void gossip_role_destroy(struct gossip_role *role) {
    struct henge_runtime *runtime = role->loop.runtime;
    struct memory *memory = &runtime->memory;
    explicit_bzero(&role->keys, sizeof(role->keys));
    role_loop_deinit(&role->loop);
    memory_release(memory, role, sizeof(*role), HENGE_MEMORY_CORE);
}

static void on_packet(struct gossip_role *role, uint32_t id, struct buffer *buffer,
                      uint64_t now_ns) {
    struct role_loop *loop = &role->loop;
    struct henge_node *node = loop->nodes[id].node;
    if (node != NULL && !node->is_detaching) {
        struct packet_source source;
        role_loop_receive(loop, buffer, &source);
        loop->current = node;
        bool needs_step = true;
        if (buffer->is_returned) {
            role_loop_send_back(loop);
        } else if (key_spread_takes(&role->keys, buffer)) {
            key_spread_receive(&role->keys, buffer, role->controls, now_ns);
        } else if (!store_links_receive(node, buffer->packet + SEAL_HEADER_BYTES,
                                        buffer->payload_bytes, &source)) {
            needs_step = gossip_node_receive(node->gossip, buffer->packet + SEAL_HEADER_BYTES,
                                             buffer->payload_bytes, &source, now_ns, &loop->outbox);
            key_spread_notice(&role->keys, buffer, now_ns);
        }
        if (needs_step) {
            role_loop_touch(loop, id);
        }
    }
    role_loop_return(loop, buffer);
}

static void on_io_message(struct gossip_role *role, const struct role_message *message,
                          uint64_t now_ns) {
    struct role_loop *loop = &role->loop;
    struct henge_node *node = loop->nodes[message->node].node;
    switch (message->kind) {
    case ROLE_PACKET:
        on_packet(role, message->node, message->as.buffer, now_ns);
        break;
    case ROLE_WATERMARK:
        role_loop_watermark(loop, message->as.time_ns);
        break;
    case ROLE_ATTACHED:
        node->is_attached = true;
        break;
    case ROLE_DETACHED:
        node->is_detached = true;
        break;
    case ROLE_STREAM_PAYLOAD_DONE:
    case ROLE_STREAM_ENDED:
        if (node != NULL && gossip_node_message(node->gossip, message, now_ns)) {
            role_loop_touch(loop, message->node);
        }
        break;
    default:
        ASSERT(false && "unexpected message from the I/O role to the gossip role");
    }
}

static bool has_time(const struct gossip_role *role, uint32_t done, uint64_t until_ns) {
    return done < BATCH && (done % CLOCK_CHECK_PACKETS != 0 || done == 0 ||
                            runtime_now_ns(role->loop.runtime) < until_ns);
}

/* The wall clock may have been stepped since the node started, because NTP takes a while to
 * synchronize after a boot. */
static void sync_wall_clock(struct henge_node *node, uint64_t now_ns) {
    if (now_ns >= node->wall_due_ns) {
        node->wall_due_ns = now_ns + WALL_SYNC_NS;
        membership_wall_set(node->gossip->membership, runtime_wall_ms(node->runtime), now_ns);
    }
}

/* After a pause, the wall clock is read immediately, because now_ns does not advance while the
 * machine is suspended. */
static bool on_message(struct henge_node *node, const struct role_message *message,
                       uint64_t now_ns) {
    if (message->kind == ROLE_REPORT && message->as.report.kind == REPORT_PAUSED) {
        node->wall_due_ns = now_ns;
        sync_wall_clock(node, now_ns);
    }
    if (message->kind == ROLE_REPORT && message->as.report.kind == REPORT_PEER_SILENT) {
        fault_detector_peer_silent(node, &message->as.report, now_ns);
        return true;
    }
    if (message->kind == ROLE_REPORT && message->as.report.kind == REPORT_UNEXPECTED_PING) {
        fault_detector_unexpected_ping(node, &message->as.report, now_ns);
    }
    node_log_detector_message(&node->log, node->gossip, message, now_ns);
    return gossip_node_message(node->gossip, message, now_ns);
}

/* The detector also reports a suspend, but only with its next probe. By then the gossip half may
 * have answered for a name that another process has taken in the meantime. The second report merely
 * repeats the query about such a name. */
static void check_suspend(struct gossip_role *role, uint64_t now_ns) {
    struct role_loop *loop = &role->loop;
    const uint64_t gap_ns = role_loop_suspended(loop);
    for (uint32_t id = 0; gap_ns > 0 && id < loop->runtime->sizes.nodes; id++) {
        const struct role_message paused = {
            .kind = ROLE_REPORT,
            .node = id,
            .as.report = {.kind = REPORT_PAUSED, .time_ns = gap_ns}};
        struct henge_node *node = loop->nodes[id].node;
        if (node != NULL && on_message(node, &paused, now_ns)) {
            role_loop_touch(loop, id);
        }
    }
}

static uint32_t drain(struct gossip_role *role, uint64_t now_ns) {
    struct role_loop *loop = &role->loop;
    struct role_queues *queues = &loop->runtime->queues;
    struct role_message message;
    uint32_t count = role_loop_collect(loop);
    const uint64_t until_ns = runtime_now_ns(loop->runtime) + ITERATION_MAX_NS;
    for (uint32_t i = 0; has_time(role, i, until_ns) && queue_pop(queues->io_to_gossip, &message);
         i++) {
        on_io_message(role, &message, now_ns);
        count++;
    }
    struct henge_node *node;
    for (uint32_t i = 0; i < BATCH && role_loop_take(loop, &message, &node); i++) {
        if (node != NULL && on_message(node, &message, now_ns)) {
            role_loop_touch(loop, message.node);
        }
        count++;
    }
    return count;
}

static uint64_t reclaim_due(const struct gossip_role *role) {
    const bool is_waiting = epoch_pending(role->loop.runtime->epochs) > 0;
    return is_waiting ? role->reclaimed_ns + role->reclaim_wait_ns : TIME_NEVER;
}

/* An iteration that did any work may have freed a view, which allows a waiting node to publish. */
static void reclaim(struct gossip_role *role, uint64_t now_ns, bool has_worked) {
    struct epoch_domain *epochs = role->loop.runtime->epochs;
    const bool is_due = now_ns >= reclaim_due(role);
    if (epoch_pending(epochs) == 0 ||
        !(is_due || (has_worked && now_ns >= role->reclaimed_ns + RECLAIM_FIRST_NS))) {
        return;
    }
    role->reclaimed_ns = now_ns;
    if (epoch_poll(epochs) == 0) {
        role->reclaim_wait_ns = RECLAIM_FIRST_NS;
    } else if (is_due && role->reclaim_wait_ns < RECLAIM_LAST_NS) {
        role->reclaim_wait_ns *= 2;
    }
}

/* Returns true if packets or nodes had to wait for this iteration, or if it started late. */
static bool is_behind(const struct gossip_role *role, uint64_t now_ns) {
    const struct role_loop *loop = &role->loop;
    const uint64_t due_ns = heap_deadline(&loop->timers);
    return runtime_backlog(loop->runtime, now_ns) > 0 || loop->touched_count > 0 ||
           (due_ns < now_ns && now_ns - due_ns > ITERATION_MAX_NS);
}

static void measure_load(struct gossip_role *role, uint64_t now_ns) {
    const uint64_t passed_ns = now_ns - role->iteration_ns;
    role->iteration_ns = now_ns;
    if (is_behind(role, now_ns)) {
        role->behind_ns += min_of(passed_ns, BEHIND_STEP_MAX_NS);
        role->behind_ns = min_of(role->behind_ns, BEHIND_MAX_NS);
    } else {
        role->behind_ns -= min_of(passed_ns, role->behind_ns);
    }
}

/* Removes the nodes whose pulls have finished, and those that have been destroyed. */
static void pullers_prune(struct gossip_role *role) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < role->pullers_count; i++) {
        const struct henge_node *node = role->loop.nodes[role->pullers[i]].node;
        if (node != NULL && !node->is_detaching &&
            membership_is_pulling_offer(node->gossip->membership)) {
            role->pullers[kept++] = role->pullers[i];
        }
    }
    role->pullers_count = kept;
}

static void step_node(struct gossip_role *role, struct henge_node *node, uint64_t now_ns) {
    struct role_loop *loop = &role->loop;
    struct membership *membership = node->gossip->membership;
    const bool may_pull = role->pullers_count < OFFER_PULLERS_MAX;
    const bool was_pulling = membership_is_pulling_offer(membership);
    membership_overloaded(membership, role->behind_ns > OVERLOAD_NS);
    membership_offers_wait(membership, !may_pull);
    gossip_node_step(node->gossip, now_ns, loop->watermark_ns, &loop->outbox);
    if (may_pull && !was_pulling && membership_is_pulling_offer(membership)) {
        role->pullers[role->pullers_count++] = node->id;
    }
}

static void step_nodes(struct gossip_role *role, uint64_t now_ns) {
    struct role_loop *loop = &role->loop;
    const uint64_t until_ns = runtime_now_ns(loop->runtime) + ITERATION_MAX_NS;
    const bool has_backlog =
        runtime_backlog(loop->runtime, now_ns) > 0 || role->behind_ns > OVERLOAD_NS;
    uint32_t i = 0;
    for (; i < loop->touched_count && (i == 0 || runtime_now_ns(loop->runtime) < until_ns); i++) {
        struct henge_node *node = role_loop_begin(loop, i);
        if (node == NULL || node->is_detaching) {
            continue;
        }
        sync_wall_clock(node, now_ns);
        membership_backlog(node->gossip->membership, has_backlog);
        loop->key_id = key_spread_key_id(&role->keys, now_ns);
        fault_detector_step(node, now_ns);
        serving_step(node, now_ns);
        const uint64_t departure_ns = store_departure_step(node, now_ns);
        const uint64_t watch_ns = store_watch_step(node, now_ns);
        step_node(role, node, now_ns);
        const uint64_t publisher_ns =
            view_publisher_step(node, conditions_routing_fault(node), now_ns);
        conditions_step(node, now_ns);
        store_watch_node(node);
        store_votes_step(node);
        loop->key_id = 0;
        gossip_role_outcomes(node, now_ns);
        placement_writer_check(node);
        node_log_step(&node->log, node->gossip, now_ns);
        struct node_timer timer = gossip_node_timer(node->gossip);
        timer.deadline_ns = time_earlier(timer.deadline_ns, conditions_deadline(node));
        timer.deadline_ns = time_earlier(timer.deadline_ns, fault_detector_deadline(node));
        timer.deadline_ns = time_earlier(timer.deadline_ns, serving_deadline(node));
        timer.deadline_ns = time_earlier(timer.deadline_ns, time_earlier(watch_ns, departure_ns));
        timer.deadline_ns = time_earlier(timer.deadline_ns, publisher_ns);
        role_loop_timer(loop, node->id, timer, now_ns);
    }
    loop->touched_count -= i;
    memmove(loop->touched, loop->touched + i, loop->touched_count * sizeof(*loop->touched));
}

static void queues_trim(const struct role_loop *loop) {
    role_queues_trim(&loop->runtime->queues, loop->holder);
    for (uint32_t id = 0; id < loop->runtime->sizes.nodes; id++) {
        if (loop->nodes[id].node != NULL) {
            subscriptions_trim(loop->nodes[id].node->subscriptions);
        }
    }
}

static void step(void *context, uint64_t now_ns) {
    struct gossip_role *role = context;
    struct role_loop *loop = &role->loop;
    measure_load(role, now_ns);
    check_suspend(role, now_ns);
    const uint32_t messages = drain(role, now_ns);
    role_loop_touch_due(loop, now_ns);
    const bool has_worked = messages + loop->touched_count > 0;
    pullers_prune(role);
    step_nodes(role, now_ns);
    reclaim(role, now_ns, has_worked);
    gossip_role_controls(role, now_ns);
    if (buffer_pool_trim(&loop->sends, now_ns)) {
        queues_trim(loop);
    }
    role->evict_ns = ring_cache_evict(loop->runtime->rings, now_ns);
    roles_wake(loop->runtime, ROLE_GOSSIP, &loop->wakes);
}

static uint64_t deadline(const void *context) {
    const struct gossip_role *role = context;
    uint64_t first_ns = heap_deadline(&role->loop.timers);
    first_ns = first_ns < role->evict_ns ? first_ns : role->evict_ns;
    first_ns = first_ns < role->controls_due_ns ? first_ns : role->controls_due_ns;
    return time_earlier(first_ns, reclaim_due(role));
}

static bool has_input(const void *context) {
    const struct gossip_role *role = context;
    const struct henge_runtime *runtime = role->loop.runtime;
    return queue_count(runtime->queues.io_to_gossip) > 0 ||
           queue_count(runtime->queues.detector_to_gossip) > 0 || role->loop.touched_count > 0 ||
           control_is_waiting(&runtime->controls);
}

struct thread_role gossip_role_thread_role(struct gossip_role *role) {
    return (struct thread_role){.context = role,
                                .step = step,
                                .deadline = deadline,
                                .has_input = has_input,
                                .steps = &role->loop.runtime->steps[ROLE_GOSSIP]};
}
