/* replication/lib/replica/records/damage.h - the ranges in which a shard may have lost records to
 * damage.
 *
 * What a storage cannot read is discarded, and then looks like a missed write or an absent key. So
 * the range is listed here first, durably, and stays listed until restore.c has copied it from the
 * other owners. Meanwhile the shard accepts writes in it, but its copies prove nothing: it has no
 * vote in a READ, and is no source for a fetch.
 *
 * NAME.damage-SHARD in data_dir exists while there are such ranges. It has one line for each, and
 * then a checksum of those lines, all in hexadecimal:
 *
 *     FIRST LAST
 *     CHECKSUM
 *
 * A discard may erase intact records too, so a range that has no other owner is *kept* instead, and
 * the calls that meet its damage fail. NAME.kept-SHARD lists those ranges, in the same format. The
 * operator gives them up by deleting the first file, and the next start then discards them.
 *
 * The shard's thread only. */
#ifndef REPLICATION_LIB_REPLICA_RECORDS_DAMAGE_H
#define REPLICATION_LIB_REPLICA_RECORDS_DAMAGE_H

#include "core/background/offload.h"
#include "henge/config.h"
#include "henge/status.h"
#include "replication/lib/replica/memory/blocks.h"

/* Further damage is not discarded, and counts as a failure of the storage until there is space in
 * the list. Joining ranges instead would make intact keys unavailable. */
enum { DAMAGED_RANGES_MAX = 4096 };

struct hash_range {
    uint64_t first, last; /* both are included */
};

#define NO_HASHES ((struct hash_range){UINT64_MAX, 0})
#define ALL_HASHES ((struct hash_range){0, UINT64_MAX})

static inline bool ranges_overlap(struct hash_range one, struct hash_range other) {
    return one.first <= one.last && one.first <= other.last && other.first <= one.last;
}

/* A zeroed struct is an empty list. */
struct damage {
    struct byte_buffer ranges; /* struct hash_range; disjoint, and in ascending order */
};

static inline size_t damage_count(const struct damage *damage) {
    return damage->ranges.size / sizeof(struct hash_range);
}

/* These return false, with no effect, if the list is full or there is no memory. */
bool damage_add(struct blocks *blocks, struct damage *damage, struct hash_range range);
bool damage_remove(struct blocks *blocks, struct damage *damage, struct hash_range range);
/* Returns the first range that ends at or after this hash, or NULL. */
const struct hash_range *damage_next(const struct damage *damage, uint64_t hash);

static inline bool damage_overlaps(const struct damage *damage, struct hash_range range) {
    const struct hash_range *next =
        damage->ranges.size > 0 ? damage_next(damage, range.first) : NULL;
    return next != NULL && next->first <= range.last;
}

static inline bool damage_contains(const struct damage *damage, struct hash_range range) {
    const struct hash_range *next = damage_next(damage, range.first);
    return next != NULL && next->first <= range.first && range.last <= next->last;
}

struct damage_text {
    char *bytes; /* NULL: the list is empty */
    size_t size;
};

/* Keeps the files up to date, with one offloaded write at a time. */
struct damage_file {
    struct offload offload;
    const struct henge_config *config;
    uint32_t shard;
    bool is_outdated;   /* set this when the list has changed */
    struct damage kept; /* only those that overlap the list count */
    struct damage_text text, kept_text;
    /* Of the last write. After HENGE_FULL or HENGE_SYSTEM, the files may be outdated. */
    enum henge_status status;
};

/* Blocks, and does nothing without a data_dir. A file that cannot be read may have listed any
 * range, so it stands for all of them. Only one start finds a range in `given_up`. Returns false if
 * out of memory. */
bool damage_load(struct blocks *blocks, struct damage_file *file, struct damage *damage,
                 struct damage *given_up);
/* Returns true if no write is due or running. `status` then applies to the current list. */
bool damage_file_step(struct blocks *blocks, struct damage_file *file, const struct damage *damage,
                      struct offload_owner owner);
/* Waits for a write that is running. */
void damage_file_close(struct blocks *blocks, struct damage_file *file);

#endif
