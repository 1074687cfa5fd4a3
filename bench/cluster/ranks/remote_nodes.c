/* bench/cluster/ranks/remote_nodes.c - struct kind on rank 0, which forwards the calls for other
 * ranks' slots. See protocol.h. */
#include "base/clock.h"
#include "bench/cluster/ranks/clocks.h"
#include "bench/cluster/ranks/protocol.h"
#include "bench/cluster/ranks/rpc.h"
#include <stdio.h>

enum { TURN_MS = 10, READAHEAD_GROWTH = 16, READAHEAD_LIFETIME_MS = 10 };

static pthread_t main_thread;

static bool is_local(uint32_t slot) {
    return rank_of(slot) == 0;
}

static struct node_reply forward(uint32_t slot, struct node_request request) {
    request.slot = slot;
    struct parcel *parcel = rpc_call(rank_of(slot), RANK_NODE, &request, sizeof(request));
    const struct node_reply reply = *(const struct node_reply *)parcel->data;
    parcel_destroy(parcel);
    return reply;
}

static bool begin(uint32_t slot) {
    if (is_local(slot)) {
        return in_process.begin(slot);
    }
    struct node *self = &cluster.nodes[slot];
    const struct node_reply reply = forward(slot, (struct node_request){.call = NODE_BEGIN});
    pthread_mutex_lock(&self->lock);
    if (self->address.family == 0) {
        self->address = reply.address;
    }
    self->is_up = reply.result;
    pthread_mutex_unlock(&self->lock);
    return reply.result;
}

static enum henge_status join(uint32_t slot, const char *const *seeds, size_t count,
                              uint32_t timeout_ms) {
    if (is_local(slot)) {
        return in_process.join(slot, seeds, count, timeout_ms);
    }
    if (count > REQUEST_SEEDS_MAX) {
        return HENGE_INVALID;
    }
    struct node_request request = {
        .call = NODE_JOIN, .timeout_ms = timeout_ms, .seeds_count = (uint32_t)count};
    for (size_t i = 0; i < count; i++) {
        snprintf(request.seeds[i], sizeof(request.seeds[i]), "%s", seeds[i]);
    }
    return (enum henge_status)forward(slot, request).result;
}

static bool leave(uint32_t slot, uint32_t timeout_ms) {
    const struct node_request request = {.call = NODE_LEAVE, .timeout_ms = timeout_ms};
    return is_local(slot) ? in_process.leave(slot, timeout_ms) : forward(slot, request).result;
}

static void end(uint32_t slot) {
    if (is_local(slot)) {
        in_process.end(slot);
    } else {
        (void)forward(slot, (struct node_request){.call = NODE_END});
    }
}

static bool annotate(uint32_t slot, const char *value) {
    struct node_request request = {.call = NODE_ANNOTATE};
    snprintf(request.value, sizeof(request.value), "%s", value);
    return is_local(slot) ? in_process.annotate(slot, value) : forward(slot, request).result;
}

static size_t ring_members(uint32_t slot) {
    const struct node_request request = {.call = NODE_RING_MEMBERS};
    return is_local(slot) ? in_process.ring_members(slot) : (size_t)forward(slot, request).result;
}

static bool subscribe(uint32_t slot, uint32_t mask) {
    const struct node_request request = {.call = NODE_SUBSCRIBE, .mask = mask};
    return is_local(slot) ? in_process.subscribe(slot, mask) : forward(slot, request).result;
}

static void unsubscribe(uint32_t slot) {
    if (is_local(slot)) {
        in_process.unsubscribe(slot);
    } else {
        (void)forward(slot, (struct node_request){.call = NODE_UNSUBSCRIBE});
    }
}

/* The main thread either polls one node or scans all of them, so statistics are read ahead like a
 * file: the window grows while the slots ascend. No entry is used twice. */
struct readahead {
    struct parcel *batch;
    struct slot_range range;
    uint32_t window, last_slot;
    uint64_t fetched_ns;
};

static bool read_ahead(struct readahead *ahead, uint32_t slot, struct henge_stats *stats_out) {
    const bool is_scan =
        ahead->batch != NULL && slot > ahead->last_slot &&
        clock_monotonic_ns() - ahead->fetched_ns < READAHEAD_LIFETIME_MS * NS_PER_MS;
    if (!is_scan || slot >= ahead->range.first + ahead->range.count) {
        const uint32_t rank = rank_of(slot), remaining = rank_first_slot(rank + 1) - slot;
        ahead->window = is_scan ? min_of(ahead->window * READAHEAD_GROWTH, cluster.slots) : 1;
        ahead->range = (struct slot_range){slot, min_of(ahead->window, remaining)};
        parcel_destroy(ahead->batch);
        ahead->batch = rpc_call(rank, RANK_STATS, &ahead->range, sizeof(ahead->range));
        ahead->fetched_ns = clock_monotonic_ns();
    }
    ahead->last_slot = slot;
    *stats_out = ((const struct henge_stats *)ahead->batch->data)[slot - ahead->range.first];
    return stats_out->size_bytes != 0;
}

static bool stats(uint32_t slot, struct henge_stats *stats_out) {
    static struct readahead of_main_thread;
    if (is_local(slot)) {
        return in_process.stats(slot, stats_out);
    }
    if (pthread_equal(pthread_self(), main_thread)) {
        return read_ahead(&of_main_thread, slot, stats_out);
    }
    struct readahead once = {0};
    const bool is_up = read_ahead(&once, slot, stats_out);
    parcel_destroy(once.batch);
    return is_up;
}

static void take_events(void *context, const struct rpc *rpc) {
    struct remote_event *events = rpc->reply->data;
    const uint64_t lead_ns = clocks_wall_lead_ns();
    (void)context;
    for (size_t i = 0; i < rpc->reply->bytes / sizeof(*events); i++) {
        const uint64_t at_ns = clocks_to_local_ns(rpc->reply->rank, events[i].at_ns);
        events[i].event.time_ms = (at_ns + lead_ns) / NS_PER_MS;
        events_deliver(events[i].observer, &events[i].event);
    }
}

static void fetch_events(void) {
    rpc_broadcast(RANK_EVENTS, NULL, 0, take_events, NULL);
}

struct kind remote_nodes_kind(void) {
    struct kind kind = in_process;
    main_thread = pthread_self();
    kind.begin = begin;
    kind.join = join;
    kind.leave = leave;
    kind.end = end;
    kind.stats = stats;
    kind.annotate = annotate;
    kind.ring_members = ring_members;
    kind.subscribe = subscribe;
    kind.unsubscribe = unsubscribe;
    kind.fetch_events = fetch_events;
    kind.turn_ms = TURN_MS;
    return kind;
}
