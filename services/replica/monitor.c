/* services/replica/monitor.c - sums the shards' statistics, and publishes them and the replica's
 * problems to the node, which turns them into metrics and conditions. */
#include "base/caller_struct.h"
#include "core/runtime/registry.h"
#include "core/runtime/runtime_internal.h"
#include "henge/health.h"
#include "services/replica/background.h"

#define SAMPLE_NS NS_PER_S
#define RECENT_NS (5 * NS_PER_S)
#define FAILING_NS (10 * NS_PER_S) /* after the last failure of a storage */
#define FETCH_STALLED_NS (60 * NS_PER_S)
/* Damage is often restored within a second, which no monitoring system would notice. */
#define WAS_DAMAGED_NS (300 * NS_PER_S)

void henge_replica_stats(const struct henge_replica *replica,
                         struct henge_replica_stats *stats_out) {
    uint64_t totals[COUNTERS_OF(struct henge_replica_stats)] = {0};
    struct henge_replica_stats stats;
    uint64_t passes = UINT64_MAX;
    uint64_t pending = 0;
    uint64_t memory_bytes = 0;
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        const struct henge_shard *shard = replica->shards[i];
        for (size_t j = 0; j < sizeof(totals) / sizeof(totals[0]); j++) {
            totals[j] += counter_get(&shard->stats[j]);
        }
        passes = time_earlier(passes, counter_get(STAT(shard, repair_passes)));
        pending +=
            counter_get(&shard->repair.served_request) != counter_get(&replica->repair_requests);
        memory_bytes += blocks_held(&shard->blocks);
    }
    memcpy(&stats, totals, sizeof(stats));
    stats.repair_passes = passes;
    stats.repairs_pending = pending;
    stats.memory_bytes = memory_bytes;
    stats.stream_bytes_per_s = counter_get(&replica->stream_bytes_per_s);
    caller_struct_write(stats_out,
                        CALLER_STRUCT_FIRST_BYTES(struct henge_replica_stats, memory_bytes), &stats,
                        sizeof(stats));
}

/* Returns whether the value has changed within the period. */
static bool has_changed(struct last_change *change, uint64_t value, uint64_t now_ns,
                        uint64_t period_ns) {
    if (value != change->value) {
        *change = (struct last_change){value, now_ns};
    }
    return change->ns != 0 && now_ns < change->ns + period_ns;
}

static uint64_t problems_of(struct henge_replica *replica, const struct henge_replica_stats *stats,
                            uint64_t now_ns) {
    struct monitor *monitor = &replica->member.monitor;
    const bool has_gossip_mode =
        replica->options.message_event != NULL && replica->node->config.topology_init_members == 0;
    uint64_t problems = has_gossip_mode ? 0 : REPLICA_NEEDS_TOPOLOGY;
    uint64_t pages = stats->fetches_full + stats->fetches_catching_up;
    bool is_overdue = false;
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        const struct henge_shard *shard = replica->shards[i];
        pages += counter_get(&shard->pages_done);
        problems |= counter_get(&shard->repair.has_failed) != 0 ? REPLICA_REPAIR_INCOMPLETE : 0u;
        is_overdue |= now_ns < counter_get(&shard->overdue_ns) + RECENT_NS;
    }
    /* A client that waits for each result fails only once per timeout. */
    const uint64_t recent_ns =
        RECENT_NS + (is_overdue ? replica->options.timeout_ms * NS_PER_MS : 0);
    if (!has_changed(&monitor->pages, pages, now_ns, FETCH_STALLED_NS) &&
        stats->fetches_running > 0) {
        problems |= REPLICA_FETCH_STALLED;
    }
    if (has_changed(&monitor->storage_errors, stats->storage_errors, now_ns, FAILING_NS)) {
        problems |= counter_get(&replica->storage_status) == HENGE_FULL ? REPLICA_STORAGE_FULL
                                                                        : REPLICA_STORAGE_ERROR;
    }
    if (has_changed(&monitor->in_doubt, stats->operations_in_doubt, now_ns, recent_ns)) {
        problems |= REPLICA_IN_DOUBT;
    }
    if (has_changed(&monitor->not_executed, stats->operations_not_executed, now_ns, recent_ns)) {
        problems |= REPLICA_NOT_EXECUTED;
    }
    if (has_changed(&monitor->rejected, stats->operations_rejected, now_ns, RECENT_NS)) {
        problems |= REPLICA_REJECTING;
    }
    return problems;
}

static uint64_t damage_of(struct replica_health *health, const struct henge_replica_stats *stats,
                          uint64_t now_ns) {
    if (stats->damage_reports > counter_get(&health->damage_reports)) {
        health->was_damaged_ns = now_ns + WAS_DAMAGED_NS;
    }
    return (stats->ranges_damaged > 0 ? REPLICA_DAMAGED : 0u) |
           (now_ns < health->was_damaged_ns ? REPLICA_WAS_DAMAGED : 0u) |
           (stats->ranges_unrecoverable > 0 ? REPLICA_UNRECOVERABLE : 0u);
}

static void report_health(struct henge_replica *replica, bool is_failing) {
    struct monitor *monitor = &replica->member.monitor;
    struct control control = {.kind = CONTROL_SET_HEALTH,
                              .is_storage = true,
                              .number = is_failing ? HENGE_FAILING : HENGE_HEALTHY};
    if (is_failing != monitor->is_failing && node_call(replica->node, &control) == HENGE_OK) {
        monitor->is_failing = is_failing;
    }
}

void monitor_step(struct henge_shard *shard) {
    struct henge_replica *replica = shard->replica;
    struct monitor *monitor = &replica->member.monitor;
    struct replica_health *health = &replica->node->conditions.replica;
    struct henge_replica_stats stats = {.size_bytes = sizeof(stats)};
    const bool has_new_error = !monitor->is_failing && counter_get(&replica->storage_status) != 0;
    if (shard->now_ns < monitor->sample_ns && !has_new_error) {
        return;
    }
    monitor->sample_ns = shard->now_ns + SAMPLE_NS;
    henge_replica_stats(replica, &stats);
    const uint64_t problems =
        problems_of(replica, &stats, shard->now_ns) | damage_of(health, &stats, shard->now_ns);
    counter_set(&health->shards, replica->options.shards);
    counter_set(&health->problems, problems);
#define PUBLISH(name) counter_set(&health->name, stats.name);
    REPLICA_HEALTH_STATS(PUBLISH)
#undef PUBLISH
    /* A member whose storage fails reports HENGE_FAILING, so that others take over as primaries. */
    const bool is_failing = (problems & (REPLICA_STORAGE_FULL | REPLICA_STORAGE_ERROR)) != 0;
    if (!is_failing) {
        counter_set(&replica->storage_status, 0);
    }
    report_health(replica, is_failing);
}

void monitor_close(struct henge_replica *replica) {
    struct replica_health *health = &replica->node->conditions.replica;
    counter_set(&health->shards, 0);
    counter_set(&health->problems, 0);
    report_health(replica, false);
}
