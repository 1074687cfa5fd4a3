/* core/metrics/stats.c - gathers the counters of a node and its runtime into struct henge_stats. */
#include "henge/stats.h"
#include "base/caller_struct.h"
#include "base/clock.h"
#include "core/metrics/metric_list.h"
#include "core/runtime/runtime_internal.h"
#include "core/events/subscriptions.h"
#include "core/runtime/view_holders.h"
#include <string.h>

static uint64_t durations_count(const struct henge_durations *durations) {
    uint64_t count = 0;
    for (int bucket = 0; bucket < HENGE_DURATION_BUCKETS; bucket++) {
        count += durations->counts[bucket];
    }
    return count;
}

static struct henge_durations durations_of(const struct durations *durations) {
    struct henge_durations copy;
    durations_get(durations, &copy);
    return copy;
}

static uint64_t unauthenticated_count(const struct io_node_counters *io) {
    return counter_get(&io->refused[SEAL_REFUSED_FOREIGN]) +
           counter_get(&io->refused[SEAL_REFUSED_FORMAT]) +
           counter_get(&io->refused[SEAL_REFUSED_PLAINTEXT]) +
           counter_get(&io->refused[SEAL_REFUSED_ENCRYPTED]) +
           counter_get(&io->refused[SEAL_REFUSED_KEY]) +
           counter_get(&io->refused[SEAL_REFUSED_TAG]);
}

static uint64_t wakes_count(const struct henge_runtime *runtime) {
    uint64_t count = 0;
    for (uint32_t index = 0; index < runtime->threads.count; index++) {
        count += counter_get(&runtime->threads.threads[index].waker.wakes);
    }
    return count;
}

/* A view that no reader or pin holds is reclaimed sooner than this. */
#define PIN_SHOWN_NS (500 * NS_PER_MS)

/* Returns the age of the oldest replaced view that is still held, and stores its reader's name. */
static uint64_t oldest_section_ms(const struct henge_node *node, struct henge_stats *to) {
    const uintptr_t view = counter_get(&node->gossip->counters.views.oldest_address);
    if (view == 0) {
        return 0;
    }
    const uint64_t retired_ns = counter_get(&node->gossip->counters.views.oldest_retired_ns);
    const uint64_t now_ns = runtime_now_ns(node->runtime);
    uint32_t index = 0;
    const struct henge_reader *reader = node_next_holder(node, view, &index);
    if (reader != NULL) {
        (void)reader_name(reader, to->oldest_section_reader);
        return now_ns > retired_ns ? (now_ns - retired_ns) / NS_PER_MS : 0;
    }
    if (now_ns > retired_ns + PIN_SHOWN_NS) { /* no reader, so a pin holds it */
        memcpy(to->oldest_section_reader, "(pinned)", sizeof("(pinned)"));
        return (now_ns - retired_ns) / NS_PER_MS;
    }
    return 0;
}

static void stats_gather(const struct henge_node *node, struct henge_stats *to) {
    /* The sources in metric_list.h refer to these. */
    const struct henge_runtime *runtime = node->runtime;
    const struct gossip_node_counters *gossip = &node->gossip->counters;
    const struct io_node_counters *io = &node->io;
    const struct topology_counters *topology = &node->services.topology;
    const struct replica_counters *replica = &node->services.replica;
    const struct transfer_inputs *transfers = &node->conditions.inputs.transfers;
    const struct membership_counters members = gossip_node_membership(node->gossip);
    const struct detector_counters detector = detector_node_counters(node->detector);
    uint64_t replica_words[COUNTERS_OF(struct henge_replica_stats)];
    struct henge_replica_stats replica_stats;
    counters_get(replica->stats, replica_words, sizeof(replica_words));
    memcpy(&replica_stats, replica_words, sizeof(replica_stats));
#define ASSIGN(kind, field, source, help) to->field = source;
    REQUIRED_METRICS(ASSIGN)
    OPTIONAL_METRICS(ASSIGN)
    TOPOLOGY_METRICS(ASSIGN)
    REPLICA_METRICS(ASSIGN)
    TRANSFERS_METRICS(ASSIGN)
#undef ASSIGN

    /* Fields that are not metrics. */
    to->ring_fingerprint = counter_get(&gossip->ring_fingerprint);
    to->view_fingerprint = counter_get(&gossip->view_fingerprint);
    to->generation = counter_get(&gossip->generation);
    to->version = (uint32_t)counter_get(&gossip->version);
    uint64_t name_words[COUNTERS_OF(char[HENGE_NAME_BYTES])];
    counters_get(transfers->waiting_for, name_words, sizeof(name_words));
    memcpy(to->transfers_waiting_for, name_words, sizeof(name_words) - 1);
    for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        to->memory_bytes[tag] = counter_get(&runtime->memory.held_bytes[tag]) +
                                counter_get(&runtime->maintainer.memory.held_bytes[tag]);
    }
}

enum henge_status henge_stats_get(const struct henge_node *node, struct henge_stats *stats_out) {
    struct henge_stats all;
    const size_t size_bytes = stats_out->size_bytes;
    if (!caller_struct_has_size(stats_out, sizeof(size_bytes))) {
        return HENGE_INVALID;
    }
    memset(&all, 0, sizeof(all));
    stats_gather(node, &all);
    memset(stats_out, 0, size_bytes); /* the caller's struct may have newer fields */
    stats_out->size_bytes = size_bytes;
    caller_struct_write(stats_out, sizeof(size_bytes), &all, sizeof(all));
    return HENGE_OK;
}
