/* monitor.c - sums the shards' statistics, and derives the node's metrics, fault
 * flags and conditions from them. */
#include "base/caller_struct.h"
#include "base/descriptors.h"
#include "base/min_max.h"
#include "henge/health.h"
#include "core/managed/record/fault_report.h"
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/member/behind.h"
#include "replication/lib/replica/member/conditions.h"
#include <stdlib.h>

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
    uint64_t peer_lag_s = 0;
    uint64_t memory_bytes = 0, garbage_lag_ms = 0, tombstone_wait_ms = 0;
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        const struct henge_shard *shard = replica->shards[i];
        for (size_t j = 0; j < sizeof(totals) / sizeof(totals[0]); j++) {
            totals[j] += counter_get(&shard->stats[j]);
        }
        passes = min_of(passes, counter_get(STAT(shard, repair_passes)));
        garbage_lag_ms = max_of(garbage_lag_ms, counter_get(STAT(shard, garbage_lag_ms)));
        tombstone_wait_ms = max_of(tombstone_wait_ms, counter_get(STAT(shard, tombstone_wait_ms)));
        peer_lag_s = max_of(peer_lag_s, counter_get(STAT(shard, peer_lag_seconds)));
        pending += scrub_is_pending(shard);
        memory_bytes += blocks_held(&shard->blocks);
    }
    memcpy(&stats, totals, sizeof(stats));
    stats.repair_passes = passes;
    stats.repairs_pending = pending;
    stats.memory_bytes = memory_bytes;
    stats.garbage_lag_ms = garbage_lag_ms;
    stats.tombstone_wait_ms = tombstone_wait_ms;
    stats.peer_lag_seconds = peer_lag_s;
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

static struct replica_health health_of(struct henge_replica *replica,
                                       const struct henge_replica_stats *stats, uint64_t now_ns) {
    struct monitor *monitor = &replica->member.monitor;
    const struct service_env *env = replica->env;
    const bool has_gossip_mode =
        replica->options.message_event != NULL && env->config->topology_init_members == 0;
    struct replica_health health = {.config = env->config,
                                    .lacks_topology = !has_gossip_mode &&
                                                      counter_get(env->gossip.topology_epoch) == 0};
    uint64_t pages = stats->fetches_full + stats->fetches_catching_up;
    uint64_t failed = 0;
    bool is_overdue = false;
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        const struct henge_shard *shard = replica->shards[i];
        pages += counter_get(&shard->pages_done);
        failed += counter_get(&shard->operations_failed);
        health.is_repair_incomplete |= scrub_is_failing(shard);
        is_overdue |= now_ns < counter_get(&shard->overdue_ns) + RECENT_NS;
    }
    /* A client that waits for each result fails only once per timeout. */
    const uint64_t recent_ns =
        RECENT_NS + (is_overdue ? replica->options.timeout_ms * NS_PER_MS : 0);
    health.is_fetch_stalled = !has_changed(&monitor->pages, pages, now_ns, FETCH_STALLED_NS) &&
                              stats->fetches_running > 0;
    health.limits_writes = stats->shards_limiting_writes > 0;
    health.garbage_lag_ms = stats->garbage_lag_ms;
    health.has_in_doubt =
        has_changed(&monitor->in_doubt, stats->operations_in_doubt, now_ns, recent_ns);
    health.has_not_executed = has_changed(&monitor->not_executed, failed, now_ns, recent_ns);
    health.has_rejected =
        has_changed(&monitor->rejected, stats->operations_rejected, now_ns, RECENT_NS);
    return health;
}

static uint32_t storage_faults_of(struct henge_replica *replica,
                                  const struct henge_replica_stats *stats, uint64_t now_ns) {
    struct monitor *monitor = &replica->member.monitor;
    uint32_t faults = (stats->ranges_damaged > 0 ? FAULT_DAMAGED : 0u) |
                      (stats->ranges_unrecoverable > 0 ? FAULT_UNRECOVERABLE : 0u);
    counter *was_damaged_ns = &replica->env->counters->replica.was_damaged_ns;
    if (stats->damage_reports != monitor->damage_reports) {
        monitor->damage_reports = stats->damage_reports;
        counter_set(was_damaged_ns, now_ns + WAS_DAMAGED_NS);
    }
    if (now_ns < counter_get(was_damaged_ns)) {
        faults |= FAULT_WAS_DAMAGED;
    }
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        if (counter_get(&replica->shards[i]->announcements.has_lost_deletions) != 0) {
            faults |= FAULT_DELETIONS_LOST;
        }
    }
    if (has_changed(&monitor->storage_errors, stats->storage_errors, now_ns, FAILING_NS)) {
        faults |= counter_get(&replica->storage_status) == HENGE_FULL ? FAULT_STORAGE_FULL
                                                                      : FAULT_STORAGE_ERROR;
    }
    return faults;
}

/* A process that has run out frees a descriptor with each connection that fails, so the fault ends
 * at a lower level than it begins. */
static uint32_t descriptor_faults_of(const struct service_env *env) {
    enum { RAISED_PERCENT = 80, CLEARED_PERCENT = 75 };
    const bool is_raised =
        (counter_get(&env->counters->replica.faults) & FAULT_FEW_DESCRIPTORS) != 0;
    return env->has_sockets &&
                   descriptors_used_percent() >= (is_raised ? CLEARED_PERCENT : RAISED_PERCENT)
               ? FAULT_FEW_DESCRIPTORS
               : 0u;
}

static void report_health(struct henge_replica *replica, bool is_failing) {
    struct monitor *monitor = &replica->member.monitor;
    struct control control = {
        .kind = CONTROL_SET_HEALTH,
        .set_health = {.health = is_failing ? HENGE_FAILING : HENGE_HEALTHY, .is_storage = true}};
    if (is_failing != monitor->is_failing && node_call(replica->node, &control) == HENGE_OK) {
        monitor->is_failing = is_failing;
    }
}

void monitor_step(struct henge_shard *shard) {
    struct henge_replica *replica = shard->replica;
    struct monitor *monitor = &replica->member.monitor;
    struct replica_counters *counters = &replica->env->counters->replica;
    struct henge_replica_stats stats = {.size_bytes = sizeof(stats)};
    const bool has_new_error = !monitor->is_failing && counter_get(&replica->storage_status) != 0;
    if (shard->now_ns < monitor->sample_ns && !has_new_error) {
        return;
    }
    monitor->sample_ns = shard->now_ns + SAMPLE_NS;
    const struct judged_time time = shard_time(shard);
    counter_set(STAT(shard, clock_offset_ms), (uint64_t)llabs(time.offset_ms));
    henge_replica_stats(replica, &stats);
    struct replica_health health = health_of(replica, &stats, shard->now_ns);
    health.time = time;
    const uint32_t faults =
        storage_faults_of(replica, &stats, shard->now_ns) | descriptor_faults_of(replica->env) |
        (replica_rules[CONDITION_OPERATIONS_FAILING].holds(&health) ? FAULT_OPERATIONS : 0u) |
        (replica_rules[CONDITION_CLOCK_SKEW].holds(&health) ? FAULT_CLOCK_SKEW : 0u);
    uint64_t words[COUNTERS_OF(struct henge_replica_stats)];
    memcpy(words, &stats, sizeof(words));
    counters_set(counters->stats, words, sizeof(words));
    counter_set(&counters->shards, replica->options.shards);
    counter_set(&counters->faults, faults);
    replica_conditions_post(replica->node, &health);
    behind_advertise(shard);
    /* A member whose storage fails reports HENGE_FAILING, so that others take over as primaries. */
    const bool is_failing = (faults & FAULTS_STORAGE) != 0;
    if (!is_failing) {
        counter_set(&replica->storage_status, 0);
    }
    report_health(replica, is_failing);
}

void monitor_close(struct henge_replica *replica) {
    struct replica_counters *counters = &replica->env->counters->replica;
    counter_set(&counters->shards, 0);
    counter_set(&counters->faults, 0);
    replica_conditions_post(replica->node, NULL);
    behind_withdraw(replica);
    report_health(replica, false);
}
