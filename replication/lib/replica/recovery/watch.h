/* watch.h - finds the keys in a range that are listed at any time during a scan of the storage.
 *
 * By rule 2, the scan says nothing about such a key, even if it finds no record. Each of them is
 * either still listed at the end, or its entry has been dropped meanwhile. Only the shard's thread
 * may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RECOVERY_WATCH_H
#define REPLICATION_LIB_REPLICA_RECOVERY_WATCH_H

#include "replication/lib/replica/state/state.h"

struct watch {
    struct list_link link;
    struct hash_range range;
    struct byte_buffer keys; /* a listing in no order, which may repeat a key */
    bool has_failed;         /* for lack of memory */
};

void watches_init(struct henge_shard *shard);
void watch_begin(struct henge_shard *shard, struct watch *watch, struct hash_range range);
/* Adds the keys that are still listed and that the listing covers. It takes O(entries) time. */
void watch_end(struct henge_shard *shard, struct watch *watch, const struct listing *listing);
/* Ignores a zeroed struct. */
void watch_free(struct henge_shard *shard, struct watch *watch);
/* Call this before an entry is dropped. */
void watches_note_drop(struct henge_shard *shard, const struct entry *entry);

/* Returns whether a key lies in the part of the storage that a listing has covered. */
bool listing_covers(const struct listing *listing, uint64_t hash, struct key key);

#endif
