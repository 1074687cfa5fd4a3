/* replication/tests/oracle/data/replica/shape.h - the size and speed of one seed's cluster and
 * workload.
 *
 * Each dimension is drawn independently, and is usually small, because a seed's cost grows with it.
 * Directed scenarios and --only keep the smallest shape, which makes mutant searches short. The
 * number of members is drawn in managed/scenario.c. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_SHAPE_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_SHAPE_H

#include "replication/tests/oracle/data/managed/model.h"

enum { TIMEOUT_CHOICES = 4, VALUE_BYTES_MAX = 256 << 10 };

/* Overload always has large values and the least memory. */
enum shape_load { SHAPE_LIGHT, SHAPE_LOADED, SHAPE_OVERLOADED };

struct shape {
    bool shares_connections; /* members forward as in a large cluster */
    bool submits_to_replica; /* instead of to the shard that stores the key */
    uint32_t hot_percent;    /* of the operations go to a few keys; model.keys counts all of them */
    uint32_t value_bytes;    /* of most values, roughly */
    uint32_t large_value_bytes, large_value_period; /* of every so many values */
    uint32_t timeouts_ms[TIMEOUT_CHOICES];          /* each operation takes one; 0: the default */
    uint32_t cancel_percent, patience_ms; /* so many are cancelled after about this long */
    uint32_t shards[STORES_MAX];
    uint64_t disk_bytes, memory_bytes_max;
    uint32_t list_entries[STORES_MAX]; /* that fit into each list of a member; 0: the default */
    member_set without_floors;         /* their engines drop the unused words of the state */

    bool has_scans;
    /* If above 1, so many keys share a hash, and a listing has fewer records than such a group. */
    uint32_t group_keys, listed_records;
    member_set without_groups; /* their engines lack scan_group */

    /* The rest applies while load.h runs the cluster under load. */
    uint32_t load_percent; /* of the measured capacity; 0: this seed has no such phase */
    bool has_retries;
    /* So many operations set delay_ms_max, to this share of the latency at full capacity. */
    uint32_t limited_percent, delay_percent;
    uint32_t disk_calls_per_s; /* of each member */
    uint64_t disk_bytes_per_s, link_bytes_per_s;
};

extern struct shape shape;

/* Sets `shape`, model.keys and the keys' hashes. */
void shape_choose(bool is_smallest, enum shape_load load);
/* Adds scans to it, and if it may, groups, which change the keys' hashes. */
void shape_choose_scans(bool may_have_groups);
/* Returns about how many bytes all keys hold together. */
uint64_t shape_data_bytes(void);

#endif
