/* replication/tests/oracle/data/replica/storage.h - a storage engine that does the worst that
 * henge/storage.h allows.
 *
 * Each call takes effect some time after it begins, and completes some time after that. Writes go
 * to a cache, and only a sync is sure to move them to host->disk. A failure or a power loss keeps
 * or discards each unsynced record. A copy whose value is 0 is a tombstone. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_STORAGE_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_STORAGE_H

#include "replication/tests/oracle/data/managed/history.h"

enum { VALUES_MAX = 1 << 20 };

enum call_kind { CALL_GET, CALL_SCAN, CALL_MERGE, CALL_REMOVE, CALL_DISCARD, CALL_SAVE, CALL_SYNC };

struct storage_faults {
    uint64_t hung_until_ms, syncs_hung_until_ms;
    uint32_t sync_ms; /* is added to each sync */
    uint64_t failing_until_ms;
    uint32_t failing_percent;
    uint64_t full_until_ms;   /* merges fail */
    uint32_t unwritable_keys; /* a bit for each of the MANAGED_KEYS whose merges fail */
    /* Until then, other files leave only this much of the disk for records. */
    uint64_t limited_until_ms, usable_bytes;
    uint32_t paused_effects, paused_completions; /* a bit for each enum call_kind */
    uint32_t unpaused_shards;                    /* a bit for each shard that is exempt */
};

extern struct storage_faults storage_faults[STORES_MAX];
extern uint32_t storage_slow_percent; /* of the calls take up to seconds */
extern bool storage_is_limited; /* a disk serves one call at a time, as fast as shape.h says */

/* Fills in one storage per shard, for a new process. */
void storage_open(const struct member *member, uint32_t shards, struct henge_storage *storages_out);
/* Abandons the calls in flight. The cache survives if only the process has exited. */
void storage_close(const struct member *member, bool keeps_cache);
/* Carries out the calls that are due. Returns a bit for each shard with a completion. */
uint32_t storage_run(const struct member *member);
/* When storage_run has work next, on the model's clock. */
uint64_t storage_due_ms(const struct member *member);

uint64_t storage_stored_bytes(const struct member *member);
/* As in struct henge_replica_options. The context is the member. */
void storage_measure(void *context, struct henge_space *space);

/* Delays the next step of each call of this kind that is in flight. Returns their number. */
uint32_t storage_postpone(const struct member *member, enum call_kind kind, uint64_t ms);
/* Whether the key has a write that is not synced. */
bool storage_is_dirty(const struct member *member, uint32_t key);
/* Fails the syncs in flight, and keeps what they cover in the cache. */
void storage_fail_syncs(const struct member *member);
/* Discards all unsynced writes, which fails the syncs in flight. Each dirty shard must have one. */
void storage_discard(const struct member *member);
/* Fails the syncs in flight, and rolls back some of the unsynced writes of their shards. */
void storage_lose_syncs(const struct member *member);

/* The copy that a get would find. The member must be running. */
struct copy storage_visible(const struct member *member, uint32_t key);
/* Returns the members whose disks have only an older copy, for no reason such as damage. */
member_set storage_lacking(uint32_t key, struct copy copy);
/* Returns the newest tombstone that an owner of the key has removed. */
struct copy storage_collected(uint32_t key);
/* A result has exposed this value, so it or a later version must be durable from now on. */
void storage_expose(uint32_t key, uint32_t value);
/* See struct workload. */
void storage_audit(uint32_t key, member_set owners, member_set voters);

#endif
