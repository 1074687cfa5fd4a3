/* base/names.c - see names.h. */
#include "base/names.h"
#include "base/assert.h"
#include "base/hash.h"
#include <string.h>

enum { BUCKET_BITS_MIN = 3 };

static size_t buckets_bytes(uint32_t bits) {
    return sizeof(uint32_t) << bits;
}

/* Multiply-shift hashing (Dietzfelbinger et al. 1997, section 2.2). */
static uint32_t *bucket_of(const struct names *names, uint64_t hash) {
    return &names->buckets[hash * names->multiplier >> (64 - names->bucket_bits)];
}

static void chain(struct names *names, uint32_t number) {
    uint32_t *bucket = bucket_of(names, names->all[number].hash);
    names->all[number].chained = *bucket;
    *bucket = number;
}

/* Requires that no number is free. Changes nothing on failure. The multiplier is derived from an
 * address, so that a sender cannot choose names that collide. */
static bool buckets_replace(struct names *names, uint32_t bits) {
    uint32_t *buckets = memory_alloc(names->memory, buckets_bytes(bits), names->tag);
    if (buckets == NULL) {
        return false;
    }
    memory_release(names->memory, names->buckets, buckets_bytes(names->bucket_bits), names->tag);
    names->buckets = memset(buckets, 0xff, buckets_bytes(bits));
    names->bucket_bits = bits;
    names->multiplier = hash64_pair((uintptr_t)buckets, bits) | 1;
    for (uint32_t number = 0; number < names->count; number++) {
        chain(names, number);
    }
    return true;
}

/* Returns the link that holds this name's number. It holds NAME_NONE if there is no such name. */
static uint32_t *link_of(const struct names *names, uint64_t hash) {
    uint32_t *link = bucket_of(names, hash);
    while (*link != NAME_NONE && names->all[*link].hash != hash) {
        link = &names->all[*link].chained;
    }
    return link;
}

bool names_init(struct names *names, struct memory *memory, uint32_t max,
                enum henge_memory_tag tag) {
    *names = (struct names){.memory = memory, .tag = tag, .max = max, .first_free = NAME_NONE};
    return buckets_replace(names, BUCKET_BITS_MIN);
}

void names_deinit(struct names *names) {
    memory_release(names->memory, names->all, names->capacity * sizeof(*names->all), names->tag);
    memory_release(names->memory, names->buckets, buckets_bytes(names->bucket_bits), names->tag);
}

static bool is_held(const struct names *names, uint32_t number) {
    return number < names->count && names->all[number].references > 0;
}

uint32_t names_next(const struct names *names) {
    const uint32_t next = is_held(names, names->last) ? names->all[names->last].next : NAME_NONE;
    return is_held(names, next) ? next : NAME_NONE;
}

/* A correct prediction survives one miss, because frames of many snapshots are interleaved, and the
 * first name in a frame says nothing about the order. */
static void follow(struct name *last, uint32_t number) {
    const bool was_right = last->next == number;
    if (!last->was_right) {
        last->next = number;
    }
    last->was_right = was_right;
}

uint32_t names_find(struct names *names, uint64_t hash) {
    uint32_t number = names_next(names);
    if (number == NAME_NONE || names->all[number].hash != hash) {
        number = *link_of(names, hash);
        if (number == NAME_NONE) {
            return NAME_NONE;
        }
    }
    if (is_held(names, names->last)) {
        follow(&names->all[names->last], number);
    }
    names->last = number;
    return number;
}

/* Reuses the most recently freed number, or else allocates a new one. */
static uint32_t add(struct names *names, uint64_t hash) {
    const bool is_reused = names->first_free != NAME_NONE;
    const uint32_t number = is_reused ? names->first_free : names->count;
    const bool needs_buckets = number == UINT64_C(1) << names->bucket_bits;
    if (!memory_grow_array(names->memory, &names->all, &names->capacity, number, names->max,
                           sizeof(*names->all), names->tag) ||
        (needs_buckets && !buckets_replace(names, names->bucket_bits + 1))) {
        return NAME_NONE;
    }
    if (is_reused) {
        names->first_free = names->all[number].next;
    } else {
        names->count++;
    }
    names->all[number] = (struct name){.hash = hash, .references = 1};
    chain(names, number);
    return number;
}

uint32_t names_hold(struct names *names, uint64_t hash) {
    const uint32_t number = names_find(names, hash);
    if (number == NAME_NONE) {
        return add(names, hash);
    }
    names->all[number].references++;
    return number;
}

void names_release(struct names *names, uint32_t number) {
    ASSERT(is_held(names, number));
    struct name *name = &names->all[number];
    if (--name->references == 0) {
        *link_of(names, name->hash) = name->chained;
        name->next = names->first_free;
        names->first_free = number;
    }
}

bool name_index_reserve(struct name_index *index, const struct names *names, uint32_t number,
                        uint32_t expected) {
    if (number < index->capacity) {
        return true;
    }
    const uint32_t capacity = slots_capacity(index->capacity, number, names->max, expected);
    uint16_t *slots = memory_resize(names->memory, index->slots, index->capacity * sizeof(*slots),
                                    capacity * sizeof(*slots), names->tag);
    if (slots == NULL) {
        return false;
    }
    memset(slots + index->capacity, 0xff, (capacity - index->capacity) * sizeof(*slots));
    *index = (struct name_index){slots, capacity};
    return true;
}

void name_index_deinit(struct name_index *index, struct memory *memory, enum henge_memory_tag tag) {
    memory_release(memory, index->slots, index->capacity * sizeof(*index->slots), tag);
}
