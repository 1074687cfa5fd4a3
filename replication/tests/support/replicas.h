/* replication/tests/support/replicas.h - a cluster of henge/replica.h on one thread, in simulated
 * time, with storages in memory. A process has one. Whatever fails unexpectedly aborts it. */
#ifndef REPLICATION_TESTS_SUPPORT_REPLICAS_H
#define REPLICATION_TESTS_SUPPORT_REPLICAS_H

#include "henge/henge.h"
#include "henge/replica.h"

enum { REPLICAS_MEMBERS = 6, TABLE_BUCKET_BITS = 12 };

struct row {
    struct row *next; /* in order of hash */
    struct henge_record record;
    bool is_damaged; /* in its value, so a scan does not notice */
    uint8_t bytes[];
};

/* A merge that has yet to take effect. */
struct held_merge {
    struct henge_storage_call *call; /* NULL: there is none */
    const struct henge_record *records;
    size_t count;
    uint64_t due_ms;
};

/* One shard's storage. It completes every call immediately, unless it holds syncs or is slow. */
struct table {
    struct henge_storage_state state;
    bool is_full, holds_syncs, fails_scans, fails_gets, fails_syncs, ignores_discards;
    uint64_t damage_mask; /* the low bits of a hash that a report of damage leaves open */
    struct henge_storage_call *held_sync;
    struct held_merge held_merge;
    uint32_t merge_ms;  /* after which a merge takes effect and completes */
    uint32_t get_ms;    /* for which a get blocks the thread */
    uint32_t load_ms;   /* after which a get completes, without blocking */
    bool loads_in_turn; /* a load or a sync starts once the earlier loads have completed */
    /* A sync takes sync_ms, plus the time to write the values that it covers. 0: no time. */
    uint32_t sync_ms, bytes_per_ms;
    uint64_t merged_bytes, synced_bytes, sync_due_ms;
    struct load *first_load, *last_load;
    uint64_t count;
    uint64_t reads;          /* calls of get and scan */
    uint64_t scanned, saves; /* records that scans have yielded, and calls of save */
    struct row *buckets[1 << TABLE_BUCKET_BITS];
};

struct replica_member {
    struct henge_runtime *runtime; /* its own, if there is a network */
    struct henge_node *node;
    struct henge_replica *replica; /* NULL: it is not running */
    bool may_end;                  /* otherwise its polls must return HENGE_OK */
    enum henge_status status;      /* of its last poll */
    bool is_blocked;               /* its shards are not polled, but its node runs */
    int64_t wall_ahead_ms;         /* of its own runtime, in addition to the cluster's */
    uint32_t shards;
    struct table *tables;
    struct henge_storage storages[HENGE_SHARDS_MAX];
    char reason[HENGE_REASON_BYTES];
};

struct replicas {
    struct henge_config config;
    struct henge_replica_options options; /* for the next start */
    void (*log)(const char *line);        /* receives all members' warnings; may be NULL */
    uint32_t init_members, copies;
    bool has_checksums; /* the storages that are added can report damage */
    /* If not 0 when the first member is added, the members are connected by a simulated network
     * with this bandwidth. Otherwise they share `runtime`, and messages take no time. */
    uint64_t link_bytes_per_s;
    uint64_t stream_delay_ms; /* one way, on that network */
    struct henge_runtime *runtime;
    uint64_t now_ms, wall_ahead_ms;
    struct replica_member members[REPLICAS_MEMBERS];
};

extern struct replicas replicas;

/* Creates the runtime. No member runs yet. */
void replicas_begin(void);
/* Starts members with these numbers of shards, and waits until the topology has settled. */
void replicas_form(uint32_t count, const uint32_t *shards);
void replicas_end(void);
/* It has each member's data_dir, under the member's name. */
const char *replicas_directory(void);

/* Gives a member empty storages, and starts its node. */
struct replica_member *replicas_add(uint32_t index, uint32_t shards);
/* Creates the replica on the first `shards` of member->storages, with the states of their
 * tables. */
enum henge_status replicas_open(struct replica_member *member, uint32_t shards);
void replicas_close(struct replica_member *member);

void replicas_run(uint64_t ms);
bool replicas_are_settled(void);
#define REPLICAS_AWAIT(condition)                                                                  \
    for (uint32_t waited = 0; !(condition); waited++) {                                            \
        replicas_require(waited < 12000, #condition);                                              \
        replicas_run(10);                                                                          \
    }
void replicas_require(bool is_true, const char *what);
struct henge_replica_stats replicas_stats(uint32_t index);
/* Returns the index of the key's primary, in the view of the first member that is running. */
uint32_t replicas_primary(const void *key, size_t key_bytes);

/* These access a member's storages behind its back. The record's hash is ignored. */
void replicas_store(uint32_t index, struct henge_record record);
const struct henge_record *replicas_find(uint32_t index, const void *key, size_t key_bytes);
void replicas_lose(uint32_t index, const void *key, size_t key_bytes);
void replicas_lose_all(uint32_t index);
void replicas_damage(uint32_t index, const void *key, size_t key_bytes);
uint64_t replicas_count(uint32_t index);
uint64_t replicas_count_damaged(uint32_t index);

#endif
