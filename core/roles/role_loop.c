/* core/roles/role_loop.c - see role_loop.h. */
#include "core/roles/role_loop.h"
#include "base/assert.h"
#include "base/clock.h"
#include "core/roles/node_prefetch.h"
#include <string.h>

enum { COALESCE_PART = 8 };

/* Readings further apart than this are ignored, because the thread was preempted between them. */
#define SUSPEND_READ_MAX_NS (1 * NS_PER_MS)
/* Smaller gaps are within the clocks' resolution. */
#define SUSPEND_GAP_MIN_NS (10 * NS_PER_MS)

/* The outbox. */

static uint8_t *outbox_begin(void *context, size_t *capacity_out) {
    struct role_loop *loop = context;
    ASSERT(loop->open == NULL);
    loop->open = buffer_take(&loop->sends);
    if (loop->open == NULL) {
        return NULL;
    }
    *capacity_out = loop->runtime->config.datagram_bytes - SEAL_OVERHEAD_BYTES;
    return loop->open->packet + SEAL_HEADER_BYTES;
}

static void outbox_commit(void *context, const struct packet_target *target, size_t bytes) {
    struct role_loop *loop = context;
    struct buffer *buffer = loop->open;
    loop->open = NULL;
    if (bytes == 0) {
        buffer_give(buffer);
        return;
    }
    const bool is_answer = loop->received != NULL && memcmp(&loop->received->peer, &target->address,
                                                            sizeof(target->address)) == 0;
    buffer->key_id = is_answer ? loop->received->key_id : loop->key_id;
    buffer->run_tag = is_answer ? loop->received->run_tag : 0;
    buffer->payload_bytes = (uint32_t)bytes;
    buffer->peer = target->address;
    buffer->destination_generation = target->generation;
    buffer->channel = target->channel;
    buffer->stream = 0;
    buffer->holder = (uint8_t)loop->holder;
    buffer->endpoint = loop->current->endpoint;
    struct role_message message = {.kind = ROLE_SEND, .node = loop->current->id};
    message.as.buffer = buffer;
    bool pushed = queue_push(loop->to_io, &message);
    ASSERT(pushed); /* the queue is larger than the pool: role_queues */
    loop->wakes |= 1u << ROLE_IO;
}

/* SEND, ATTACH, DETACH and one FLUSH must always fit in the queue. Streams use only the remaining
 * space. */
static bool stream_push(struct role_loop *loop, const struct role_message *message) {
    const uint32_t rounds =
        loop->holder == BUFFER_HOLDER_DETECTOR ? 2 * loop->runtime->sizes.nodes : 0;
    loop->wakes |= 1u << ROLE_IO;
    return queue_free_slots(loop->to_io) > loop->sends.count + rounds + 1 &&
           queue_push(loop->to_io, message);
}

static bool outbox_request(void *context, const struct packet_target *target,
                           const uint8_t *stream_payload, size_t stream_payload_bytes,
                           uint64_t stream_payload_token, uint64_t request_token) {
    struct role_loop *loop = context;
    struct role_message message = {.kind = ROLE_STREAM_REQUEST, .node = loop->current->id};
    message.as.request.address = target->address;
    message.as.request.generation = target->generation;
    message.as.request.stream_payload = stream_payload;
    message.as.request.stream_payload_bytes = (uint32_t)stream_payload_bytes;
    message.as.request.stream_payload_token = stream_payload_token;
    message.as.request.request_token = request_token;
    return stream_push(loop, &message);
}

static bool outbox_answer(void *context, uint32_t stream, const uint8_t *stream_payload,
                          size_t stream_payload_bytes, uint64_t stream_payload_token) {
    struct role_loop *loop = context;
    struct role_message message = {.kind = ROLE_STREAM_ANSWER, .node = loop->current->id};
    message.as.answer.stream = stream;
    message.as.answer.stream_payload = stream_payload;
    message.as.answer.stream_payload_bytes = (uint32_t)stream_payload_bytes;
    message.as.answer.stream_payload_token = stream_payload_token;
    return stream_push(loop, &message);
}

bool role_loop_init(struct role_loop *loop, struct henge_runtime *runtime,
                    enum buffer_holder holder, struct queue *inbox, struct queue *to_io,
                    struct queue *returns, struct queue *sent) {
    struct memory *memory = &runtime->memory;
    const uint32_t nodes = runtime->sizes.nodes;
    *loop = (struct role_loop){.runtime = runtime,
                               .holder = holder,
                               .inbox = inbox,
                               .to_io = to_io,
                               .returns = returns,
                               .sent = sent,
                               .outbox = {.context = loop,
                                          .begin = outbox_begin,
                                          .commit = outbox_commit,
                                          .stream_request = outbox_request,
                                          .stream_answer = outbox_answer}};
    loop->nodes = memory_alloc_array(memory, nodes, sizeof(*loop->nodes), HENGE_MEMORY_CORE);
    loop->touched = memory_alloc_array(memory, nodes, sizeof(*loop->touched), HENGE_MEMORY_CORE);
    loop->waiting = memory_alloc_array(memory, nodes, sizeof(*loop->waiting), HENGE_MEMORY_CORE);
    for (uint32_t id = 0; loop->nodes != NULL && id < nodes; id++) {
        loop->nodes[id] = (struct role_loop_node){.deadline_ns = TIME_NEVER};
    }
    return loop->nodes != NULL && loop->touched != NULL && loop->waiting != NULL &&
           heap_init(&loop->timers, memory, nodes) &&
           buffer_pool_init(&loop->sends, memory, runtime->sizes.sends, 0);
}

void role_loop_deinit(struct role_loop *loop) {
    struct memory *memory = &loop->runtime->memory;
    const uint32_t nodes = loop->runtime->sizes.nodes;
    buffer_pool_deinit(&loop->sends, memory);
    heap_deinit(&loop->timers, memory);
    memory_release(memory, loop->nodes, nodes * sizeof(*loop->nodes), HENGE_MEMORY_CORE);
    memory_release(memory, loop->touched, nodes * sizeof(*loop->touched), HENGE_MEMORY_CORE);
    memory_release(memory, loop->waiting, nodes * sizeof(*loop->waiting), HENGE_MEMORY_CORE);
}

/* Nodes and messages. */

void role_loop_attach(struct role_loop *loop, struct henge_node *node) {
    loop->nodes[node->id].node = node;
    loop->nodes[node->id].attached_at = loop->taken + queue_count(loop->inbox);
}

/* Returns the node that an inbox message concerns, or NULL if it was detached. */
static struct henge_node *node_of(const struct role_loop *loop, const struct role_message *message,
                                  uint64_t number) {
    const struct role_loop_node *entry = &loop->nodes[message->node];
    return number >= entry->attached_at ? entry->node : NULL;
}

static void prefetch_inbox(struct role_loop *loop) {
    struct node_work works[PREFETCH_GROUP];
    uint32_t seen = 0, count = 0;
    for (; seen < PREFETCH_GROUP && queue_peek(loop->inbox, seen, &works[count].message); seen++) {
        works[count].node = node_of(loop, &works[count].message, loop->taken + seen);
        count += works[count].node != NULL;
    }
    loop->prefetched = loop->taken + seen;
    nodes_prefetch(loop->holder, works, count);
}

static void prefetch_touched(const struct role_loop *loop, uint32_t from) {
    struct node_work works[PREFETCH_GROUP];
    uint32_t count = 0;
    for (uint32_t i = from; i < from + PREFETCH_GROUP && i < loop->touched_count; i++) {
        works[count] = (struct node_work){.node = loop->nodes[loop->touched[i]].node};
        count += works[count].node != NULL;
    }
    nodes_prefetch(loop->holder, works, count);
}

bool role_loop_take(struct role_loop *loop, struct role_message *message_out,
                    struct henge_node **node_out) {
    if (loop->taken >= loop->prefetched && loop->timers.count > PREFETCH_GROUP) {
        prefetch_inbox(loop);
    }
    if (!queue_pop(loop->inbox, message_out)) {
        return false;
    }
    *node_out = node_of(loop, message_out, loop->taken++);
    return true;
}

void role_loop_touch(struct role_loop *loop, uint32_t node) {
    if (!loop->nodes[node].is_touched) {
        loop->nodes[node].is_touched = true;
        loop->touched[loop->touched_count++] = node;
    }
}

void role_loop_touch_due(struct role_loop *loop, uint64_t now_ns) {
    while (heap_deadline(&loop->timers) <= now_ns) {
        const uint32_t node = heap_top(&loop->timers);
        role_loop_timer_clear(loop, node);
        role_loop_touch(loop, node);
    }
}

struct henge_node *role_loop_begin(struct role_loop *loop, uint32_t index) {
    struct role_loop_node *entry = &loop->nodes[loop->touched[index]];
    if (index % PREFETCH_GROUP == 0) {
        prefetch_touched(loop, index);
    }
    entry->is_touched = false;
    loop->current = entry->node;
    return entry->node;
}

/* Buffers. */

uint32_t role_loop_collect(struct role_loop *loop) {
    uint32_t count = 0;
    struct buffer *buffer;
    while (count < loop->sends.count && queue_pop(loop->sent, &buffer)) {
        buffer_give(buffer);
        count++;
    }
    return count;
}

void role_loop_return(struct role_loop *loop, struct buffer *buffer) {
    const bool is_frame = buffer->stream != 0; /* read before the push gives the buffer away */
    loop->received = NULL;
    bool pushed = queue_push(loop->returns, &buffer);
    ASSERT(pushed); /* the queue can hold all receive buffers: role_queues */
    if (is_frame || queue_count(loop->returns) >= loop->runtime->sizes.returns_wake[loop->holder]) {
        loop->wakes |= 1u << ROLE_IO;
    }
}

void role_loop_receive(struct role_loop *loop, const struct buffer *buffer,
                       struct packet_source *source) {
    loop->received = buffer;
    *source = (struct packet_source){.address = buffer->peer,
                                     .destination_generation = buffer->destination_generation,
                                     .received_ns = buffer->received_ns,
                                     .stream = buffer->stream};
}

void role_loop_send_back(struct role_loop *loop) {
    const struct buffer *buffer = loop->received;
    const struct packet_target target = {.address = buffer->peer,
                                         .generation = buffer->destination_generation,
                                         .channel = buffer->channel};
    size_t capacity; /* ignored: the buffer can hold any received datagram */
    uint8_t *payload = outbox_begin(loop, &capacity);
    if (payload != NULL) {
        memcpy(payload, buffer->packet + SEAL_HEADER_BYTES, buffer->payload_bytes);
        outbox_commit(loop, &target, buffer->payload_bytes);
    }
}

/* Time. */

uint64_t coalesced_deadline(uint64_t deadline_ns, uint64_t now_ns) {
    if (deadline_ns == TIME_NEVER || deadline_ns <= now_ns) {
        return deadline_ns;
    }
    const uint64_t slack_ns = (deadline_ns - now_ns) / COALESCE_PART;
    uint64_t grid_ns = COALESCE_MAX_NS;
    while (grid_ns > slack_ns && grid_ns > 1) {
        grid_ns /= 2;
    }
    return (deadline_ns + grid_ns - 1) & ~(grid_ns - 1);
}

static void watermark_ask(struct role_loop *loop, uint32_t node, uint64_t now_ns) {
    if (!loop->nodes[node].is_waiting) {
        loop->nodes[node].is_waiting = true;
        loop->waiting[loop->waiting_count++] = node;
    }
    const struct role_message message = {.kind = ROLE_FLUSH, .node = node};
    if (loop->watermark_asked_ns == 0 && queue_push(loop->to_io, &message)) {
        loop->watermark_asked_ns = now_ns;
        loop->wakes |= 1u << ROLE_IO;
    }
}

void role_loop_timer(struct role_loop *loop, uint32_t node, struct node_timer timer,
                     uint64_t now_ns) {
    const uint64_t deadline_ns = node_timer_due_ns(timer, now_ns);
    if (timer.wants_watermark) {
        watermark_ask(loop, node, now_ns);
    }
    if (deadline_ns == loop->nodes[node].deadline_ns) {
        return; /* recomputing it later would leave less slack for coalescing */
    }
    const bool is_alone = loop->timers.count <= 1;
    loop->nodes[node].deadline_ns = deadline_ns;
    heap_set(&loop->timers, node, is_alone ? deadline_ns : coalesced_deadline(deadline_ns, now_ns));
}

void role_loop_timer_clear(struct role_loop *loop, uint32_t node) {
    heap_remove(&loop->timers, node);
    loop->nodes[node].deadline_ns = TIME_NEVER;
}

void role_loop_watermark(struct role_loop *loop, uint64_t time_ns) {
    loop->watermark_asked_ns = 0;
    loop->watermark_ns = time_ns > loop->watermark_ns ? time_ns : loop->watermark_ns;
    for (uint32_t i = 0; i < loop->waiting_count; i++) {
        loop->nodes[loop->waiting[i]].is_waiting = false;
        role_loop_touch(loop, loop->waiting[i]);
    }
    loop->waiting_count = 0;
}

void roles_wake(struct henge_runtime *runtime, enum role_id self, uint8_t *wakes) {
    for (uint32_t role = 0; role < ROLE_COUNT && *wakes != 0; role++) {
        if ((*wakes & (1u << role)) != 0 && runtime->wakers[role] != runtime->wakers[self]) {
            waker_wake(runtime->wakers[role]);
        }
    }
    *wakes = 0;
}

uint64_t suspend_watch_gap(struct suspend_watch *watch, uint64_t before_ns, uint64_t boot_ns,
                           uint64_t after_ns) {
    if (after_ns - before_ns > SUSPEND_READ_MAX_NS || boot_ns < before_ns) {
        return 0;
    }
    const uint64_t ahead_ns = boot_ns - before_ns;
    const uint64_t gap_ns = ahead_ns > watch->ahead_ns ? ahead_ns - watch->ahead_ns : 0;
    const bool is_gap = watch->is_set && gap_ns >= SUSPEND_GAP_MIN_NS;
    if (is_gap || !watch->is_set) {
        watch->ahead_ns = ahead_ns;
        watch->is_set = true;
    }
    return is_gap ? gap_ns : 0;
}

uint64_t role_loop_suspended(struct role_loop *loop) {
    if (loop->runtime->loop.clock.is_simulated) {
        return 0;
    }
    const uint64_t before_ns = clock_monotonic_ns();
    const uint64_t boot_ns = clock_boot_ns();
    return suspend_watch_gap(&loop->suspend, before_ns, boot_ns, clock_monotonic_ns());
}
