/* membership/state/table.h - the member table: slots indexed by name hash, with their counts and
 * fingerprint.
 *
 *     slot 0       this node
 *     slot 1..     one member each; the number stays the same while the member is known
 *
 * A forgotten member's slot is reused only after table_slot_free. The arrays grow by an eighth, up
 * to `max`, when a new member arrives; nothing else needs memory. Members are modified only through
 * merge.h, and change.c brackets each change with table_uncount and table_count.
 *
 * A simulation of ten thousand nodes holds 10^8 slots, so each takes only 8 bytes, plus 2 in the
 * live list and 2 in the index. Slot numbers are therefore stored in 16 bits, with TABLE_NONE for
 * "none". Functions use 32 bits and NO_SLOT. */
#ifndef MEMBERSHIP_STATE_TABLE_H
#define MEMBERSHIP_STATE_TABLE_H

#include "base/map.h"
#include "base/names.h"
#include "base/random.h"
#include "membership/rules/limits.h"
#include "membership/state/member_interning.h"

enum { TABLE_SLOTS_MAX = NAME_INDEX_NONE, TABLE_NONE = NAME_INDEX_NONE };

struct slot {
    uint32_t member : MEMBER_ID_BITS; /* its interned ID; unused in slot 0 */
    uint32_t is_changed : 1;          /* since table_changes_clear */
    uint32_t owns_keys : 1;           /* belongs to membership/owners/, like the next one */
    uint32_t is_confirmed : 1;        /* it owned keys when the list was last confirmed */
    uint32_t has_returned : 1;        /* belongs to stale_reports.h */
    union {
        uint32_t status_since; /* in ticks: table_status_since_ns */
        uint32_t next_free;
    };
};

static_assert(sizeof(struct slot) == 8, "this size dominates the simulator's memory use");

struct table {
    struct memory *memory;
    struct record_pool *record_pool;
    struct member own; /* slot 0; not interned, so that changing it never allocates */
    struct slot *slots;
    uint16_t *live; /* the slots of ALIVE and SUSPECT members, excluding this node */
    uint32_t live_count;
    uint32_t near_count;   /* live[0..near_count) are in this node's zone */
    bool is_zone_blind;    /* all members count as near */
    struct map zone_sizes; /* see table_zone_size */
    uint32_t count;        /* slots used so far */
    uint32_t capacity, max;
    uint32_t expected; /* slots to preallocate, or 0 if unknown; set after table_init */
    uint32_t free_first;
    struct name_index by_name;
    uint32_t statuses[4];        /* members by status, including this node */
    uint32_t joining;            /* live members in that ring state */
    uint64_t sums[SYNC_BUCKETS]; /* fingerprint by bucket of the name hash */
    uint64_t fingerprint;
    uint64_t fingerprint_since_ns;                  /* set by change.c */
    uint64_t lowest_generation, highest_generation; /* ever; the former among live members */
    bool has_changes;                               /* since table_changes_clear */
};

void table_init(struct table *table, struct memory *memory, struct record_pool *pool, uint32_t max,
                uint64_t now_ns);
void table_deinit(struct table *table);

/* See member.h for the lifetime of the result. */
static inline const struct member *table_member(const struct table *table, uint32_t slot) {
    return slot == 0 ? &table->own : member_of_id(table->record_pool, table->slots[slot].member);
}
/* Stores a member in an allocated slot. Call member_interning_reserve first. */
void table_member_set(struct table *table, uint32_t slot, const struct member *member);

/* Ticks of 17 ms. They wrap around after 2.3 years without a change, which then appears recent. */
enum { TABLE_TICK_BITS = 24 };

static inline uint32_t table_tick(uint64_t now_ns) {
    return (uint32_t)(now_ns >> TABLE_TICK_BITS);
}

/* When the status last changed, rounded down by up to one tick. */
static inline uint64_t table_status_since_ns(const struct table *table, uint32_t slot,
                                             uint64_t now_ns) {
    uint64_t ticks = table_tick(now_ns) - table->slots[slot].status_since;
    return (now_ns >> TABLE_TICK_BITS << TABLE_TICK_BITS) - (ticks << TABLE_TICK_BITS);
}

/* How long ago that was. Use this for a DEAD member, which may have died before this node's clock
 * started. */
static inline uint64_t table_status_age_ns(const struct table *table, uint32_t slot,
                                           uint64_t now_ns) {
    return now_ns - table_status_since_ns(table, slot, now_ns);
}

/* As a removal delay: a dead owner stays until a majority removes it (owner_removals.h). */
#define UNTIL_REMOVED UINT64_MAX

/* True if the member is live, or DEAD but still in the ring. */
static inline bool table_is_in_ring(const struct table *table, uint32_t slot,
                                    uint64_t removal_delay_ns, uint64_t now_ns) {
    const struct member *member = table_member(table, slot);
    if (member->status != HENGE_DEAD) {
        return member->status < HENGE_DEAD;
    }
    return removal_delay_ns == UNTIL_REMOVED
               ? table->slots[slot].owns_keys && !member->is_removed
               : table_status_age_ns(table, slot, now_ns) < removal_delay_ns;
}

uint32_t table_find(const struct table *table, uint64_t name_hash); /* or NO_SLOT */
/* A faster table_find, for the name of a record. */
static inline uint32_t table_find_record(const struct table *table, const struct record *record) {
    const uint32_t slot = name_index_get(&table->by_name, record->name_number);
    return slot == TABLE_NONE ? NO_SLOT : slot;
}
/* Prefetches what table_find_record will read. */
static inline void table_prefetch(const struct table *table, const struct record *record) {
    if (record != NULL && record->name_number < table->by_name.capacity) {
        __builtin_prefetch(&table->by_name.slots[record->name_number]);
    }
}
/* Prefetches the memory for the next new members. */
static inline void table_prefetch_end(const struct table *table) {
    __builtin_prefetch(&table->slots[table->count]);
    __builtin_prefetch(&table->live[table->live_count]);
}
/* Prefetches the record of a later slot during a scan. The records of a large table are not cached,
 * so the scan would otherwise stall on each in turn. */
static inline void table_prefetch_ahead(const struct table *table, uint32_t slot) {
    enum { SLOTS_AHEAD = 24 };
    if (slot + 2 * SLOTS_AHEAD < table->count) {
        __builtin_prefetch(table_member(table, slot + 2 * SLOTS_AHEAD));
    }
    const struct record *record =
        slot + SLOTS_AHEAD < table->count ? table_member(table, slot + SLOTS_AHEAD)->record : NULL;
    if (record != NULL) {
        PREFETCH_FIELDS(record, name_hash, ring_state);
    }
}
/* Allocates a slot for the name of this record. Returns NO_SLOT if the table is full or out of
 * memory. The caller must call table_member_set before the next lookup. */
uint32_t table_take(struct table *table, const struct record *record);
/* A peer is about to send a table of this many members, so the arrays can grow in one step. */
void table_expect(struct table *table, uint32_t members);
/* Removes the member. Its slot stays reserved until table_slot_free. */
void table_forget(struct table *table, uint32_t slot);
void table_slot_free(struct table *table, uint32_t slot);

/* Clears has_changes, and is_changed in every slot. O(slots). */
void table_changes_clear(struct table *table);

/* Removes the member from the counts, the live list and the fingerprint, or adds it to them. */
void table_uncount(struct table *table, uint32_t slot);
void table_count(struct table *table, uint32_t slot);

/* The number of ALIVE and SUSPECT members, including this node. This is N in every formula. */
uint32_t table_size(const struct table *table);
/* Picks up to `count` distinct live slots at random, and returns their number. */
uint32_t table_pick(struct table *table, struct random *random, uint32_t *slots_out,
                    uint32_t count);
/* Like table_pick, within and outside this node's zone. */
uint32_t table_pick_near(struct table *table, struct random *random, uint32_t *slots_out,
                         uint32_t count);
uint32_t table_pick_far(struct table *table, struct random *random, uint32_t *slots_out,
                        uint32_t count);
/* True if this live member is in this node's zone. */
bool table_is_near(const struct table *table, uint32_t slot);
/* The number of live members in this member's zone, excluding this node. It is too low if an
 * allocation has failed. */
uint32_t table_zone_size(const struct table *table, uint32_t slot);
/* Repartitions the live list after this node has changed its zone. */
void table_rezone(struct table *table);
uint32_t table_bucket(uint64_t name_hash);
/* The member's contribution to the bucket sums, or 0 if it is not live. */
uint64_t table_share(const struct table *table, uint32_t slot);
uint32_t table_sum_folded(const struct table *table, uint32_t bucket);
/* True if another member with this address is ALIVE or SUSPECT. O(n). */
bool table_is_live_address(const struct table *table, const struct henge_address *address);

#endif
