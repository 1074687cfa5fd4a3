/* latency.c - moves completed operations to a shard's histograms. See load.h. */
#include "replication/lib/replica/load/load.h"

/* The search is short, because most operations are in the first few buckets. */
static uint32_t bucket_of(uint64_t ns) {
    static const uint64_t bounds_us[] = {HENGE_DURATION_BOUNDS_US};
    uint32_t bucket = 0;
    while (bucket < HENGE_DURATION_BUCKETS - 1 && ns > bounds_us[bucket] * NS_PER_US) {
        bucket++;
    }
    return bucket;
}

static void add(struct durations *durations, uint32_t bucket, uint32_t count, uint64_t ns) {
    counter_add(&durations->counts[bucket], count);
    counter_add(&durations->sum_ns, count * ns);
}

void latency_flush_runs(struct henge_shard *shard) {
    struct shard_load *load = &shard->load;
    const uint64_t now_ns = env_now_ns(shard->replica->env);
    for (uint32_t i = 0; i < load->runs_count; i++) {
        const struct load_run *run = &load->runs[i];
        const uint64_t ns = now_ns - time_earlier(run->began_ns, now_ns);
        const uint32_t bucket = bucket_of(ns), kind = run->class % HENGE_LOAD_KINDS_MAX;
        const uint32_t failures = (run->class & LOAD_FAILED) != 0 ? run->count : 0;
        if ((run->class & LOAD_SUBMITTED) != 0) {
            add(&load->submitted[kind], bucket, run->count, ns);
            counter_add(&load->submitted_failures[kind], failures);
        }
        if ((run->class & LOAD_EXECUTED) != 0) {
            add(&load->executed[kind], bucket, run->count, ns);
            counter_add(&load->executed_failures[kind], failures);
        }
    }
    load->runs_count = 0;
}
