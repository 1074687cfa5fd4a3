/* unsettled.h - the bounded list of keys that may be unsettled (rules 1 to 3 and 6 of
 * replication/tests/model/recovery/README.md).
 *
 * Each entry is in a hash table, and in one of three *lines* that order its review. The list never
 * drops an entry by itself: it names a victim, so that the caller can first record what is lost.
 * Records need a hash, a key and a version. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_UNSETTLED_H
#define REPLICATION_LIB_REPLICA_RULES_UNSETTLED_H

#include "base/clock.h"
#include "base/list.h"
#include "replication/lib/replica/memory/blocks.h"
#include "replication/lib/replica/rules/record.h"

/* Most writes are settled long before this. */
#define SETTLE_WAIT_NS NS_PER_S

/* When settle.c next reviews an entry. Evictions take from the first line that has any. */
enum line {
    LINE_PARKED = 0, /* in the next epoch, or after a long time */
    LINE_WAITING,    /* at its due time; normally it is settled before that */
    LINE_DUE,        /* as soon as possible */
    LINES_COUNT
};

struct entry {
    struct list_link link; /* in its line */
    struct entry *next_in_bucket;
    uint64_t hash;
    struct henge_record_version oldest, newest; /* of the versions that may be unsettled */
    /* The sequence of the first version that this shard has sent since it last committed the key,
     * or 0. */
    uint64_t uncommitted;
    uint64_t id; /* see entry_id */
    uint64_t due_ns;
    uint32_t key_bytes;
    uint8_t acks;          /* of the last write that this shard has sent */
    uint8_t missed_by;     /* the owners that have missed it: see missed.c */
    uint8_t epoch;         /* its low bits */
    unsigned attempts : 2; /* to settle it in that epoch */
    bool is_sent : 1;      /* this shard has sent a write since the entry was last parked */
    bool has_turn : 1;     /* settle.c is working on it */
    uint8_t key[];
};

struct unsettled {
    struct blocks *blocks;
    bool has_groups;        /* many keys may share a hash */
    struct entry **buckets; /* 1 << bits of them, or NULL */
    uint32_t bits, count;
    uint64_t bytes, bytes_max; /* of the entries; tests may lower the limit at any time */
    uint32_t last_id;
    struct list_link lines[LINES_COUNT];
    /* The newest evicted version that may be an uncommitted write of this shard. */
    struct henge_record_version doubt;
};

void unsettled_init(struct unsettled *list, struct blocks *blocks, bool has_groups);
void unsettled_free(struct unsettled *list);
/* Asserts that the counts, the lines and the table agree. It takes O(entries) time. */
void unsettled_verify(const struct unsettled *list);

/* --- Finding entries --- */

/* Ignores the version. Returns NULL if the key is not listed. */
struct entry *unsettled_find(const struct unsettled *list, const struct henge_record *key);
/* The top half of an ID locates the key's bucket, and the serial tells its entries apart. */
uint64_t entry_id(const struct unsettled *list, const struct henge_record *key, uint32_t serial);
/* Both have usually left the cache by the time that a key is settled. Call them in order. */
void unsettled_prefetch_bucket(const struct unsettled *list, uint64_t id);
void unsettled_prefetch_entry(const struct unsettled *list, uint64_t id);
struct entry *unsettled_find_id(const struct unsettled *list, uint64_t id);
/* Returns the chain of entries at the cursor, and advances it. It starts at 0, and is 0 again at
 * the end. Such a walk visits every entry that is listed throughout, however the list changes. */
struct entry *unsettled_next_bucket(const struct unsettled *list, uint64_t *cursor);
/* Returns VERSION_INFINITE if the list is empty. It takes O(entries) time. */
struct henge_record_version unsettled_oldest(const struct unsettled *list);

/* Work that can wait, such as a rescan, adds entries only while this is true. */
static inline bool unsettled_has_capacity(const struct unsettled *list) {
    return list->bytes <= list->bytes_max / 4;
}

/* Returns the key with its newest version. It points into the entry. */
static inline struct henge_record entry_record(const struct entry *entry) {
    return (struct henge_record){.hash = entry->hash,
                                 .version = entry->newest,
                                 .key = entry->key,
                                 .key_bytes = entry->key_bytes,
                                 .is_deleted = true};
}

/* --- Adding and removing --- */

/* Returns the entry to evict before a key of this size is added, or NULL if the key fits. */
struct entry *unsettled_victim(const struct unsettled *list, size_t key_bytes);
/* Lets other entries be evicted before this victim. Returns false if it is in the last line. */
bool unsettled_spare(struct unsettled *list, struct entry *victim);
/* Lists a key that is not listed. Returns NULL if out of memory. */
struct entry *unsettled_add(struct unsettled *list, const struct henge_record *record,
                            enum line line, uint64_t now_ns);
/* Adds a version to an entry. A newer one moves a parked entry to the line. */
void unsettled_extend(struct unsettled *list, struct entry *entry,
                      struct henge_record_version version, enum line line, uint64_t now_ns);
/* Settles the versions up to this one. Returns true if none is left, so that the entry can go. */
bool unsettled_settle(struct unsettled *list, struct entry *entry,
                      struct henge_record_version version, uint64_t now_ns);
void unsettled_remove(struct unsettled *list, struct entry *entry);

/* --- This shard's writes as a primary --- */

static inline void entry_note_sent(struct entry *entry, struct henge_record_version version,
                                   bool is_committed) {
    if (entry->uncommitted == 0 && !is_committed) {
        entry->uncommitted = version.low;
    }
    entry->is_sent = true;
    entry->acks = 0;
}

/* The resent write of a tombstone may be followed by one that is still in flight. */
static inline void entry_note_committed(struct entry *entry, struct henge_record_version version) {
    if (!henge_record_version_is_newer(entry->newest, version)) {
        entry->uncommitted = 0;
    }
}

static inline void entry_note_acks(struct entry *entry, struct henge_record_version version,
                                   uint8_t acks) {
    if (!henge_record_version_is_newer(entry->newest, version)) {
        entry->acks = acks;
    }
}

/* An entry is being evicted whose newest version is not known to have committed. */
void unsettled_note_doubt(struct unsettled *list, struct henge_record_version newest);
/* Returns whether a version that this shard has written under its current token is known to have
 * committed. `entry` is the key's, or NULL. */
bool unsettled_is_committed(const struct unsettled *list, const struct entry *entry,
                            struct henge_record_version version);
/* Returns whether the key is settled if all owners have this version. */
bool unsettled_may_check(const struct unsettled *list, const struct entry *entry,
                         struct henge_record_version version, uint64_t token);

/* --- Reviews --- */

/* Returns the entry to review first, which may not be due yet, or NULL. */
struct entry *unsettled_next_due(const struct unsettled *list, uint64_t now_ns,
                                 uint64_t *due_ns_out);
/* Makes the entry due after SETTLE_WAIT_NS. */
void unsettled_postpone(struct unsettled *list, struct entry *entry, uint64_t now_ns);
/* The same, and forgets the attempts of earlier epochs. */
void unsettled_note_review(struct unsettled *list, struct entry *entry, uint64_t epoch,
                           uint64_t now_ns);
/* Counts an attempt to settle the entry. Returns true if it is parked after too many. */
bool unsettled_note_attempt(struct unsettled *list, struct entry *entry);
/* The entry cannot be settled until an owner returns. */
void unsettled_park(struct unsettled *list, struct entry *entry);
/* Appends the parked entries to LINE_DUE in O(1) time. They keep their due time of TIME_NEVER. */
void unsettled_unpark(struct unsettled *list);

#endif
