/* recovery.h - the list of keys that may be unsettled, and what a primary concludes from it.
 *
 * A version is settled once it has committed and every owner durably has it or a newer one. The
 * invariant is that a stored record is settled, listed or in the gap (gap.h). The rules are
 * numbered as in tests/model/recovery/README.md. Only the shard's thread may call these functions.
 *
 * Records that are passed to them need a hash, a key and, unless noted, a version. */
#ifndef SERVICES_REPLICA_RECOVERY_RECOVERY_H
#define SERVICES_REPLICA_RECOVERY_RECOVERY_H

#include "services/replica/recovery/gap.h"

/* --- unsettled.c --- */

/* Most writes are settled long before this. */
#define SETTLE_WAIT_NS NS_PER_S

void unsettled_init(struct henge_shard *shard);
/* Lists a version, and may evict other entries. LINE_WAITING is for a write in flight, and LINE_DUE
 * for any other. Without memory, the version counts as evicted, and NULL is returned. */
struct entry *unsettled_add(struct henge_shard *shard, const struct henge_record *record,
                            enum line line);
/* Ignores the version. Returns NULL if the key is not listed. */
struct entry *unsettled_find(const struct henge_shard *shard, const struct henge_record *key);
struct entry *unsettled_find_id(const struct henge_shard *shard, uint64_t hash, uint64_t id);
/* Drops the entry if it has no newer version, and otherwise raises its `oldest`. */
void unsettled_settle(struct henge_shard *shard, struct entry *entry,
                      struct henge_record_version version);
/* Moves the entry to the end of a line. */
void unsettled_move(struct henge_shard *shard, struct entry *entry, enum line line);
/* Returns VERSION_INFINITE if the list is empty. It takes O(entries) time. */
struct henge_record_version unsettled_oldest(const struct henge_shard *shard);
/* Returns the chain of entries at the cursor, and advances it. It starts at 0, and is 0 again at
 * the end. Such a walk visits every entry that is listed throughout, however the list changes. */
struct entry *unsettled_next_bucket(const struct henge_shard *shard, uint64_t *cursor);
void unsettled_free(struct henge_shard *shard);

/* Work that can wait, such as a rescan, adds entries only while this is true. */
static inline bool unsettled_has_capacity(const struct henge_shard *shard) {
    return shard->unsettled.bytes <= shard->unsettled.bytes_max / 4;
}

/* Returns the key with its newest version. It points into the entry. */
static inline struct henge_record entry_record(const struct entry *entry) {
    return (struct henge_record){.hash = entry->hash,
                                 .version = entry->newest,
                                 .key = entry->key,
                                 .key_bytes = entry->key_bytes,
                                 .is_deleted = true};
}

/* --- trust.c --- */

/* Returns whether this shard has written the version as the primary with this token, and knows that
 * it has committed. `entry` is the key's, or NULL. */
bool is_committed_here(const struct henge_shard *shard, const struct entry *entry,
                       struct henge_record_version version, uint64_t token);
/* Rule 4: returns whether the list has every write of this key that was committed under an earlier
 * token, and that this shard may lack. */
bool is_ready_for(struct henge_shard *shard, const struct henge_quorum *quorum, uint64_t hash);
enum trust {
    TRUST_NONE = 0,
    TRUST_COMMITTED, /* here; some owner may lack it */
    TRUST_SETTLED
};
/* Rule 2, for the primary's copy of a key. An absent key has version zero. The copy must have been
 * loaded in the key's current turn, outside damaged ranges and with no storage failure since. */
enum trust trust_of(struct henge_shard *shard, const struct henge_quorum *quorum,
                    const struct henge_record *copy);
/* Returns whether evicting the entry would cost the shard its readiness. */
bool trust_depends_on(const struct henge_shard *shard, const struct entry *entry);
/* Rule 6: call this when such an entry is evicted. */
void trust_forget(struct henge_shard *shard, struct henge_record_version newest);

#endif
