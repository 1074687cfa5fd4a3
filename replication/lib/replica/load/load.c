/* load.c - henge/load.h: sums the shards' measurements on the caller's thread. */
#include "replication/lib/replica/load/load.h"
#include "base/caller_struct.h"
#include "core/managed/record/fault_report.h"

void load_open(struct henge_replica *replica) {
    registry_lock();
    replica->env->counters->replica.owner = replica;
    registry_unlock();
}

void load_close(struct henge_replica *replica) {
    struct replica_counters *counters = &replica->env->counters->replica;
    registry_lock();
    counters->owner = counters->owner != replica ? counters->owner : NULL;
    registry_unlock();
}

static void histograms_sum(struct henge_durations *totals, const struct durations *more) {
    for (size_t kind = 0; kind < HENGE_LOAD_KINDS_MAX; kind++) {
        for (size_t bucket = 0; bucket < HENGE_DURATION_BUCKETS; bucket++) {
            totals[kind].counts[bucket] += counter_get(&more[kind].counts[bucket]);
        }
        totals[kind].sum_ns += counter_get(&more[kind].sum_ns);
    }
}

static void gather(const struct henge_replica *replica, uint64_t now_ns, struct henge_load *load) {
    const struct replica_counters *counters = &replica->env->counters->replica;
    load->key_count = HENGE_KEYS_COUNTED;
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        struct henge_shard *shard = replica->shards[i];
        histograms_sum(load->submitted, shard->load.submitted);
        histograms_sum(load->executed, shard->load.executed);
        for (size_t kind = 0; kind < HENGE_LOAD_KINDS_MAX; kind++) {
            load->submitted_failures[kind] += counter_get(&shard->load.submitted_failures[kind]);
            load->executed_failures[kind] += counter_get(&shard->load.executed_failures[kind]);
        }
        load->read_bytes += counter_get(&shard->load.read_bytes);
        load->written_bytes += counter_get(&shard->load.written_bytes);
        load->syncs += counter_get(STAT(shard, syncs));
        load->sync_ns += counter_get(STAT(shard, sync_ns));
        key_count_collect(shard, load);
        hot_keys_collect(shard, now_ns, load);
    }
    load->is_nearly_full = (counter_get(&counters->space_faults) & FAULT_SPACE_LOW) != 0;
    load->is_full = (counter_get(&counters->space_faults) & FAULT_SPACE_FULL) != 0;
    load->capacity_bytes = counter_get(&counters->capacity_bytes);
    load->free_bytes = counter_get(&counters->free_bytes);
    load->stored_bytes = counter_get(&counters->stored_bytes);
}

enum henge_status henge_load_get(struct henge_node *node, struct henge_load *load_out) {
    const size_t first_bytes = CALLER_STRUCT_FIRST_BYTES(struct henge_load, hot_keys);
    struct henge_load load = {.size_bytes = sizeof(load)};
    if (!caller_struct_has_size(load_out, first_bytes)) {
        return HENGE_INVALID;
    }
    const struct service_env *env = node_env(node);
    const uint64_t now_ns = env_now_ns(env);
    registry_lock();
    const struct henge_replica *replica = env->counters->replica.owner;
    if (replica != NULL) {
        gather(replica, now_ns, &load);
    }
    registry_unlock();
    caller_struct_write(load_out, first_bytes, &load, sizeof(load));
    return replica != NULL ? HENGE_OK : HENGE_NOT_FOUND;
}
