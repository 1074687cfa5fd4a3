/* membership/state/missing.h - the members that this node expects back, by name.
 *
 * The table forgets a dead member after dead_shown_ns, and its tombstone expires later. This
 * container outlives both. It only stores the entries, which belong to membership/owners/. */
#ifndef MEMBERSHIP_STATE_MISSING_H
#define MEMBERSHIP_STATE_MISSING_H

#include "base/map.h"
#include "base/memory.h"
#include "henge/address.h"

struct dead_member_id {
    uint64_t name_hash;
    uint64_t generation; /* 0: unknown */
};

enum missing_kind {
    MISSING_DEAD,    /* it has neither returned nor been evicted */
    MISSING_AWAITED, /* it was alive when this node stopped, and has not been seen since */
    MISSING_LEFT,    /* a voter that may be restarting; it does not count in the meantime */
    MISSING_KINDS
};

struct missing_member {
    struct dead_member_id id;
    const char *name, *zone;
    uint64_t role_hash; /* 0: unknown */
    uint64_t since_ns;  /* may precede the clock's origin, so only differences are meaningful */
    uint64_t since_ms;  /* the same by the wall clock, only for display */
    uint64_t noted_ns;  /* when this process added the entry */
    struct henge_address address;
    uint8_t kind;      /* enum missing_kind */
    uint8_t cause;     /* enum henge_event_cause */
    bool is_inherited; /* from a peer or a saved list; this process never saw the member alive */
    bool is_uncorroborated;       /* from a saved list, and no peer has listed it */
    bool has_weight;              /* until it has been replaced and its removal delay is over */
    bool is_replaced;             /* replacements.h */
    bool lacks_substitute;        /* vote_release.h; neither sent nor saved */
    bool owns_keys, is_confirmed; /* as in struct slot */
};

static inline bool missing_has_vote(const struct missing_member *entry) {
    return entry->is_confirmed && !entry->is_replaced;
}

struct missing {
    struct memory *memory;
    struct missing_member **entries; /* oldest first, with NULL where one was removed */
    uint32_t first, used, capacity;
    struct map by_name; /* maps a name hash to an index of `entries` */
};

void missing_init(struct missing *missing, struct memory *memory);
void missing_deinit(struct missing *missing);

static inline uint32_t missing_count(const struct missing *missing) {
    return missing->by_name.count;
}

struct missing_member *missing_find(const struct missing *missing, uint64_t name_hash);
/* Iterates from the oldest entry. Start with *index = 0. Returns NULL at the end. Entries may be
 * removed during the iteration. */
struct missing_member *missing_next(const struct missing *missing, uint32_t *index);
/* Copies an entry for a new name, including its strings. Returns NULL if out of memory. */
struct missing_member *missing_add(struct missing *missing, const struct missing_member *member);
void missing_remove(struct missing *missing, struct missing_member *member);

#endif
