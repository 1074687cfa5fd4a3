/* base/names.h - interns names as small integers that are shared by all nodes of a thread.
 *
 *     name hash --names_find--> number --name_index_get--> one node's slot
 *                 shared                 two bytes per name and node
 *
 * Nodes therefore need no private hash tables, and a caller that has the number can skip hashing. A
 * name keeps its number while it is referenced, after which the number is reused. One thread owns
 * the names and all their indexes. */
#ifndef BASE_NAMES_H
#define BASE_NAMES_H

#include "base/memory.h"

#define NAME_NONE UINT32_MAX

struct name {
    uint64_t hash;
    union { /* for the owner's use; initially zero */
        void *pointer;
        uint32_t index;
    } value;
    uint32_t references; /* 0 if the number is free */
    uint32_t next;       /* the name that was looked up after it, or the next free number */
    uint32_t chained;    /* the next name in its bucket, or NAME_NONE */
    bool was_right;      /* `next` was correct when it was last used as a prediction */
};

struct names {
    struct memory *memory;
    enum henge_memory_tag tag;
    struct name *all; /* by number */
    uint32_t count;   /* numbers allocated so far */
    uint32_t capacity, max;
    uint32_t first_free;
    uint32_t last; /* the last name found */
    /* A chained hash table. A struct map would store every hash a second time. */
    uint32_t *buckets;    /* the first name in each, or NAME_NONE */
    uint32_t bucket_bits; /* there are at least `count` buckets */
    uint64_t multiplier;
};

/* Numbers stay below `max`. Returns false if out of memory, after which names_deinit is still
 * safe. */
bool names_init(struct names *names, struct memory *memory, uint32_t max,
                enum henge_memory_tag tag);
void names_deinit(struct names *names);
/* The name's number, or NAME_NONE. Fastest when names are looked up in the same order as before, as
 * they are for a snapshot. */
uint32_t names_find(struct names *names, uint64_t hash);
/* Predicts the result of the next lookup from the previous order, or returns NAME_NONE. */
uint32_t names_next(const struct names *names);
/* Adds a reference, and the name if it is new. Returns NAME_NONE if out of memory or if `max` names
 * are referenced. */
uint32_t names_hold(struct names *names, uint64_t hash);
void names_release(struct names *names, uint32_t number);

/* Slots are 16 bits wide, and the highest value means "none". */
enum { NAME_INDEX_NONE = UINT16_MAX };

/* Maps name numbers to one node's slots. A zeroed index is empty. */
struct name_index {
    uint16_t *slots;
    uint32_t capacity;
};

/* Allocates slots[number]. `expected` is as for slots_capacity. Returns false if out of memory. */
bool name_index_reserve(struct name_index *index, const struct names *names, uint32_t number,
                        uint32_t expected);
void name_index_deinit(struct name_index *index, struct memory *memory, enum henge_memory_tag tag);

/* The slot, or NAME_INDEX_NONE. `number` may be NAME_NONE. */
static inline uint32_t name_index_get(const struct name_index *index, uint32_t number) {
    return number < index->capacity ? index->slots[number] : NAME_INDEX_NONE;
}

#endif
