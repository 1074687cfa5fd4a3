/* membership/state/missing.c - see missing.h. */
#include "membership/state/missing.h"
#include "base/assert.h"
#include "base/min_max.h"
#include <string.h>

enum { ENTRIES_MIN = 8 };

/* The name and the zone follow the entry in the same block. */
static size_t entry_bytes(const struct missing_member *member) {
    return sizeof(*member) + strlen(member->name) + strlen(member->zone) + 2;
}

void missing_init(struct missing *missing, struct memory *memory) {
    *missing = (struct missing){.memory = memory, .by_name = map_of(memory, HENGE_MEMORY_MEMBER)};
}

static void release_array(const struct missing *missing) {
    memory_release(missing->memory, missing->entries, missing->capacity * sizeof(*missing->entries),
                   HENGE_MEMORY_MEMBER);
}

void missing_deinit(struct missing *missing) {
    struct missing_member *member;
    for (uint32_t index = 0; (member = missing_next(missing, &index)) != NULL;) {
        memory_release(missing->memory, member, entry_bytes(member), HENGE_MEMORY_MEMBER);
    }
    release_array(missing);
    map_deinit(&missing->by_name);
    missing_init(missing, missing->memory);
}

struct missing_member *missing_find(const struct missing *missing, uint64_t name_hash) {
    const uint32_t *index = missing->used > 0 ? map_find(&missing->by_name, name_hash) : NULL;
    return index != NULL ? missing->entries[*index] : NULL;
}

struct missing_member *missing_next(const struct missing *missing, uint32_t *index) {
    for (*index = max_of(*index, missing->first); *index < missing->used;) {
        struct missing_member *member = missing->entries[(*index)++];
        if (member != NULL) {
            return member;
        }
    }
    return NULL;
}

/* Frees space at the end by compacting the entries into an array of twice their number. */
static bool reserve(struct missing *missing) {
    if (missing->used < missing->capacity) {
        return true;
    }
    const uint32_t capacity = 2 * missing_count(missing) + ENTRIES_MIN;
    struct missing_member **entries =
        memory_alloc_array(missing->memory, capacity, sizeof(*entries), HENGE_MEMORY_MEMBER);
    if (entries == NULL) {
        return false;
    }
    uint32_t used = 0;
    struct missing_member *member;
    for (uint32_t index = 0; (member = missing_next(missing, &index)) != NULL;) {
        *map_find(&missing->by_name, member->id.name_hash) = used;
        entries[used++] = member;
    }
    release_array(missing);
    missing->entries = entries;
    missing->capacity = capacity;
    missing->first = 0;
    missing->used = used;
    return true;
}

struct missing_member *missing_add(struct missing *missing, const struct missing_member *member) {
    ASSERT(missing_find(missing, member->id.name_hash) == NULL);
    struct missing_member *copy =
        reserve(missing) && map_reserve(&missing->by_name)
            ? memory_alloc(missing->memory, entry_bytes(member), HENGE_MEMORY_MEMBER)
            : NULL;
    if (copy == NULL) {
        return NULL;
    }
    char *texts = (char *)(copy + 1);
    const size_t name_bytes = strlen(member->name) + 1;
    *copy = *member;
    copy->name = memcpy(texts, member->name, name_bytes);
    copy->zone = memcpy(texts + name_bytes, member->zone, strlen(member->zone) + 1);
    (void)map_set(&missing->by_name, copy->id.name_hash, missing->used);
    missing->entries[missing->used++] = copy;
    return copy;
}

void missing_remove(struct missing *missing, struct missing_member *member) {
    missing->entries[*map_find(&missing->by_name, member->id.name_hash)] = NULL;
    (void)map_remove(&missing->by_name, member->id.name_hash);
    memory_release(missing->memory, member, entry_bytes(member), HENGE_MEMORY_MEMBER);
    while (missing->first < missing->used && missing->entries[missing->first] == NULL) {
        missing->first++;
    }
    if (missing_count(missing) == 0) {
        missing_deinit(missing);
    }
}
