/* bench/cluster/in_process.c - nodes of runtimes in this process; see cluster.h. */
#include "bench/cluster/cluster.h"
#include "bench/cluster/slowed_clock.h"
#ifdef HENGE_BENCH_JEMALLOC
#include "henge/jemalloc.h"
#endif
#include <stdio.h>

enum { EVENTS_CAPACITY = 128 };

static struct henge_runtime *runtimes[RUNTIMES_MAX];

#ifdef HENGE_BENCH_JEMALLOC
/* jemalloc reads this. Each packet is for another node, whose memory would miss the TLB. */
extern const char *malloc_conf;
__attribute__((visibility("default"))) const char *malloc_conf = "thp:always";

static struct henge_allocator allocators[RUNTIMES_MAX]; /* an arena for each runtime */

static const struct henge_allocator *allocator_open(uint32_t number) {
    return henge_jemalloc_create(&allocators[number]) == HENGE_OK ? &allocators[number] : NULL;
}

static void allocator_close(uint32_t number) {
    if (allocators[number].alloc != NULL) {
        henge_jemalloc_destroy(&allocators[number]);
    }
}
#else
static const struct henge_allocator *allocator_open(uint32_t number) {
    (void)number;
    return NULL; /* malloc */
}

static void allocator_close(uint32_t number) {
    (void)number;
}
#endif

static bool runtime_open(uint32_t number) {
    char reason[HENGE_REASON_BYTES];
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .thread_hooks = &slowed_clock_hooks,
                                                  .allocator = allocator_open(number)};
    struct henge_config config = cluster.options.config;
    /* A runtime that has only the seed still needs as many streams. */
    config.nodes_max = (nodes_per_rank() + SPARE + runtimes_shared() - 1) / runtimes_shared();
    config.nodes_max += cluster.ranks > 1; /* the spare slots are not adjacent to the others */
    if (config.readers_max < config.nodes_max) {
        config.readers_max = config.nodes_max;
    }
    snprintf(config.name, sizeof(config.name), "runtime%u", number);
    snprintf(config.bind, sizeof(config.bind), "127.0.0.1:0");
    enum henge_status status =
        henge_runtime_create(&config, &options, &runtimes[number], reason, sizeof(reason));
    if (status != HENGE_OK) {
        return complain("runtime", number, reason);
    }
    status = henge_runtime_start(runtimes[number]);
    return status == HENGE_OK || complain("runtime", number, henge_status_text(status));
}

static bool runtimes_open(void) {
    uint32_t number = 0;
    while (number < cluster.options.runtimes && descriptors_call(runtime_open, number)) {
        number++;
    }
    return number == cluster.options.runtimes;
}

static bool runtime_stop(uint32_t number) {
    if (runtimes[number] != NULL) {
        henge_runtime_stop(runtimes[number]);
    }
    return true;
}

static bool runtime_close(uint32_t number) {
    for (uint32_t slot = number; slot < cluster.slots; slot++) {
        if (runtime_of(slot) == number && cluster.nodes[slot].reader != NULL) {
            henge_reader_destroy(cluster.nodes[slot].reader);
        }
    }
    if (runtimes[number] != NULL) {
        henge_runtime_destroy(runtimes[number]);
    }
    allocator_close(number);
    return true;
}

static void runtimes_close(void) {
    for (uint32_t number = 0; number < cluster.options.runtimes; number++) {
        (void)descriptors_call(runtime_stop, number);
    }
    for (uint32_t number = 0; number < cluster.options.runtimes; number++) {
        (void)descriptors_call(runtime_close, number);
    }
}

static bool begin(uint32_t slot) {
    char reason[HENGE_REASON_BYTES], bind[HENGE_ADDRESS_TEXT_BYTES];
    struct node *self = &cluster.nodes[slot];
    struct henge_config config = cluster.options.config;
    struct henge_node *node;
    struct henge_reader *reader = NULL;
    node_name(slot, config.name);
    if (cluster.options.configure != NULL) {
        cluster.options.configure(slot, &config);
    }
    snprintf(config.bind, sizeof(config.bind), "%s", node_bind(slot, bind));
    enum henge_status status =
        henge_node_create(runtimes[runtime_of(slot)], &config, &node, reason, sizeof(reason));
    if (status != HENGE_OK) {
        return complain("node", slot, reason);
    }
    if (cluster.options.has_readers) {
        status = henge_reader_create(node, "bench", &reader);
        if (status != HENGE_OK) {
            return complain("reader of node", slot, henge_status_text(status));
        }
    }
    pthread_mutex_lock(&self->lock);
    self->node = node;
    self->reader = reader;
    if (self->address.family == 0) {
        self->address = henge_node_address(node);
    }
    self->is_up = true;
    pthread_mutex_unlock(&self->lock);
    return true;
}

static enum henge_status join(uint32_t slot, const char *const *seeds, size_t count,
                              uint32_t timeout_ms) {
    return henge_node_join(cluster.nodes[slot].node, seeds, count, timeout_ms);
}

static bool leave(uint32_t slot, uint32_t timeout_ms) {
    return henge_node_leave(cluster.nodes[slot].node, timeout_ms) == HENGE_OK;
}

static void unsubscribe(uint32_t slot) {
    struct node *self = &cluster.nodes[slot];
    if (self->events != NULL) {
        henge_events_unsubscribe(self->events);
        self->events = NULL;
    }
}

static void end(uint32_t slot) {
    struct node *self = &cluster.nodes[slot];
    unsubscribe(slot);
    if (self->reader != NULL) {
        henge_reader_destroy(self->reader);
        self->reader = NULL;
    }
    henge_node_destroy(self->node);
    self->node = NULL;
}

static bool stats(uint32_t slot, struct henge_stats *stats_out) {
    stats_out->size_bytes = sizeof(*stats_out);
    return henge_stats_get(cluster.nodes[slot].node, stats_out) == HENGE_OK;
}

static bool annotate(uint32_t slot, const char *value) {
    return henge_node_set_metadata(cluster.nodes[slot].node, ANNOTATION_KEY, value) == HENGE_OK;
}

static size_t ring_members(uint32_t slot) {
    const struct henge_view *view;
    struct henge_reader *reader = cluster.nodes[slot].reader;
    henge_reader_begin(reader, &view);
    size_t members = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
    /* A live member of weight 0 is in no ring, and is not missing from it either. */
    struct henge_member member;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        members += member.weight == 0 && member.status == HENGE_ALIVE;
    }
    henge_reader_end(reader);
    return members;
}

static bool subscribe(uint32_t slot, uint32_t mask) {
    struct node *self = &cluster.nodes[slot];
    return henge_events_subscribe(self->node, mask, EVENTS_CAPACITY, &self->events) == HENGE_OK;
}

static bool event_next(uint32_t slot, struct henge_event *event_out) {
    struct henge_events *events = cluster.nodes[slot].events;
    return events != NULL && henge_events_next(events, event_out) == HENGE_OK;
}

const struct kind in_process = {.open = runtimes_open,
                                .close = runtimes_close,
                                .begin = begin,
                                .join = join,
                                .leave = leave,
                                .end = end,
                                .stats = stats,
                                .annotate = annotate,
                                .ring_members = ring_members,
                                .subscribe = subscribe,
                                .unsubscribe = unsubscribe,
                                .event_next = event_next,
                                .turn_ms = 2,
                                .sample_ms = 250,
                                .rest_sample_ms = 1000, /* polling a thousand nodes disturbs them */
                                .memory_goal_kib = 200};
