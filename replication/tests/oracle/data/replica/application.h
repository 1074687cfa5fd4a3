/* replication/tests/oracle/data/replica/application.h - a member that runs henge/replica.h.
 *
 * The hosts, the network, the topology store, the operator and the checks on epochs are those of
 * managed/model.h. Members have different numbers of shards, on the engine of storage.h. clients.h
 * and history.h check the results, and scenario.h what must hold without faults. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_APPLICATION_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_APPLICATION_H

#include "henge/replica.h"
#include "replication/tests/oracle/data/managed/model.h"

enum { DEFAULT_TIMEOUT_MS = 10000 };

struct process {
    struct henge_replica *replica;
    bool has_stopped;                                             /* its shards have said so */
    enum { CACHE_RANDOM = 0, CACHE_KEPT, CACHE_LOST } cache_fate; /* at the next exit */
    uint64_t restart_delay_ms;                                    /* after a graceful stop */
    uint64_t entered_ms;
    uint64_t due_ns[SHARDS_MAX];
    uint64_t stalled_until_ms[SHARDS_MAX];
};

/* What a seed chooses for all members. */
struct replica_settings {
    uint32_t tombstone_age_s, repair_interval_s;
    uint32_t tombstones_max; /* see inspect_limit_tombstones */
    uint64_t stream_bytes_per_s;
    bool postpones; /* updates and stops, at random */
};

extern struct replica_settings replica_settings;
extern const struct mode replica_mode;
extern const struct workload replica_workload;

struct process *process_of(const struct member *member);
uint32_t process_shards(const struct member *member);
/* Whether the shard's thread is running. */
bool process_is_polling(const struct member *member, uint32_t shard);
/* Returns the shard of a serving member, which will be polled in the next tick. */
struct henge_shard *process_enter(struct member *member, uint32_t shard);
struct henge_replica_stats process_stats(const struct member *member);
/* Stops a serving member gracefully, and starts it again after this delay. */
void process_stop(struct member *member, uint64_t restart_delay_ms);

#endif
