/* replication/lib/replica/check/clients.h - submits random operations, and records their results.
 *
 * A few keys are in use at a time. Each is replaced by a new one before its history gets too long
 * to check, and is read once more at the end. Some reads are a page of a scan that covers the
 * key. */
#ifndef REPLICATION_LIB_REPLICA_CHECK_CLIENTS_H
#define REPLICATION_LIB_REPLICA_CHECK_CLIENTS_H

#include "replication/lib/replica/check/history.h"

enum { ACTIVE_KEYS = 12 };

struct clients {
    struct world *world;
    struct history *histories; /* of all keys */
    struct history *active[ACTIVE_KEYS];
    unsigned keys_created, values_created;
    bool has_groups; /* the engine has scan_group, and the members use clients_group_hash */
};

/* Groups the keys by their last character. */
uint64_t clients_group_hash(const void *key, size_t key_bytes);

/* The members' update function, which records each execution. Its context is the clients. */
uint32_t clients_update(void *context, struct henge_update *update);
void clients_submit(struct clients *clients, struct henge_shard *shard, uint32_t member);
/* Starts the final read of each key that needs one. Returns a key that has had none yet, or NULL.
 * No other operation may be in flight. */
const char *clients_read_all(struct clients *clients, struct henge_shard *shard, uint32_t member);
/* The member has crashed, which leaves its operations in doubt. */
void clients_abandon(struct clients *clients, uint32_t member);

#endif
