/* garbage.h - notes the garbage that writes leave, which is tombstones and keys that expire.
 *
 * Only a key's primary reclaims it, so a shard ignores the keys of other primaries, and scans a
 * range when it takes it over (background/sweep.c). Times are those of shard_steady_ns. Only the
 * shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_STORAGE_GARBAGE_H
#define REPLICATION_LIB_REPLICA_STORAGE_GARBAGE_H

#include "replication/lib/replica/state/state.h"

static inline bool record_is_garbage(const struct henge_record *record) {
    return record->is_deleted || version_has_expiry(record->version);
}

static inline bool garbage_is_own(const struct henge_shard *shard, uint64_t hash) {
    return henge_view_primary(shard->view, hash, NULL) == shard->self && shard_has(shard, hash);
}

/* Records from before the storage was replicated have their time in the other half. */
static inline uint64_t tombstone_written_ns(struct henge_record_version version) {
    return version.high >= VERSION_MANAGED ? version_sequence(version) : version.high;
}

void garbage_init(struct henge_shard *shard);
/* Returns the age at which a tombstone is collected on any condition, or TIME_NEVER. */
uint64_t garbage_age_ns(const struct henge_shard *shard);
/* Returns when a record is worth examining, or TIME_NEVER. Its value is not used. */
uint64_t garbage_due_ns(const struct henge_shard *shard, const struct henge_record *record);

/* Call this when the engine has merged the records. */
void garbage_note_merge(struct henge_shard *shard, const struct henge_record *records,
                        size_t count);
/* A page of a client's scan has passed this many tombstones and keys. */
void garbage_note_page(struct henge_shard *shard, uint64_t tombstones, uint64_t keys);
/* Any record may be garbage that the index lacks. */
void garbage_mark_all(struct henge_shard *shard);
/* Call this when garbage_age_ns has fallen. */
void garbage_hasten(struct henge_shard *shard);

#endif
