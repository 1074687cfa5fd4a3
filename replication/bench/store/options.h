/* replication/bench/store/options.h - the command line of `henge bench store`. */
#ifndef REPLICATION_BENCH_STORE_OPTIONS_H
#define REPLICATION_BENCH_STORE_OPTIONS_H

#include <stdint.h>

enum { ZONES = 3, REPLICAS = 3, SCENARIOS_MAX = 32 };

enum scenario {
    SCENARIO_STEADY,
    SCENARIO_CONNECTIONS,
    SCENARIO_CRASH,
    SCENARIO_POWER,
    SCENARIO_ZONE,
    SCENARIO_PARTITION,
    SCENARIO_DISK,
    SCENARIO_RESTART,
    SCENARIO_JOIN,
    SCENARIO_DRAIN,
    SCENARIO_GROW,
    SCENARIO_DOUBLE,
    SCENARIO_CHURN,
    SCENARIOS
};

extern const char *const scenario_names[SCENARIOS];

/* options.c describes them. */
struct options {
    uint32_t members, shards, keys, partitions_max, value_bytes, rate, gateways;
    uint32_t copy_s, out_after_s, churn_length, latency_ms, limit_s, share_from, seed;
    bool loses_a_write, is_json, shows_all, is_verbose;
    enum scenario scenarios[SCENARIOS_MAX];
    uint32_t scenarios_count;
    uint64_t stream_bytes_per_s; /* at which copying one member's data takes copy_s */
};

/* Returns the exit code, or -1 if the benchmark should run. */
int options_parse(int argc, char **argv, struct options *options);

#endif
