/* core/runtime/replica_health.h - what a node's replica (henge/replica.h) publishes for its metrics
 * and conditions. Shard 0 writes it once a second, and any thread may read it. */
#ifndef CORE_RUNTIME_REPLICA_HEALTH_H
#define CORE_RUNTIME_REPLICA_HEALTH_H

#include "core/node/counters.h"

enum replica_problem {
    REPLICA_STORAGE_FULL = 1 << 0,
    REPLICA_STORAGE_ERROR = 1 << 1,
    REPLICA_IN_DOUBT = 1 << 2, /* this and the next two describe recent operations */
    REPLICA_NOT_EXECUTED = 1 << 3,
    REPLICA_REJECTING = 1 << 4,
    REPLICA_FETCH_STALLED = 1 << 5,
    REPLICA_REPAIR_INCOMPLETE = 1 << 6,
    REPLICA_NEEDS_TOPOLOGY = 1 << 7, /* the application has no gossip mode to serve in meanwhile */
    REPLICA_DAMAGED = 1 << 8,        /* this and the next two are as in ring/fault_report.h */
    REPLICA_WAS_DAMAGED = 1 << 9,
    REPLICA_UNRECOVERABLE = 1 << 10,
    REPLICA_OPERATIONS_FAIL = REPLICA_IN_DOUBT | REPLICA_NOT_EXECUTED | REPLICA_REJECTING
};

/* The fields of struct henge_replica_stats that are metrics. */
/* clang-format off */
#define REPLICA_HEALTH_STATS(X) \
    X(operations_done) X(operations_not_executed) X(operations_in_doubt) X(operations_rejected) \
    X(operations_forwarded) X(write_rounds) X(read_rounds) X(barrier_rounds) X(rounds_failed) \
    X(writes_missed) X(syncs) X(sync_ns) X(storage_errors) X(fetches_running) X(records_fetched) \
    X(stream_bytes_sent) X(stream_bytes_received) X(stream_bytes_per_s) X(repair_passes) \
    X(repair_failures) X(records_repaired) X(tombstones_collected) X(memory_bytes) \
    X(leased_reads) X(damage_reports) X(ranges_damaged) X(ranges_unrecoverable) \
    X(records_verified)
/* clang-format on */

struct replica_health {
    counter shards;          /* 0: the node has no replica */
    counter problems;        /* enum replica_problem */
    uint64_t was_damaged_ns; /* shard 0 only: until when REPLICA_WAS_DAMAGED applies */
    /* These follow each measurement of the disk space. */
    counter capacity_bytes, free_bytes, stored_bytes;
    counter space_faults; /* enum fault_flag */
#define REPLICA_HEALTH_FIELD(name) counter name;
    REPLICA_HEALTH_STATS(REPLICA_HEALTH_FIELD)
#undef REPLICA_HEALTH_FIELD
};

#endif
