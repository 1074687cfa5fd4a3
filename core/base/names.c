/* core/base/names.c - see names.h. */
#include "core/base/names.h"
#include "core/base/assert.h"
#include <string.h>

bool names_init(struct names *names, struct memory *memory, uint32_t max,
                enum henge_memory_tag tag) {
    *names = (struct names){.memory = memory, .tag = tag, .max = max, .first_free = NAME_NONE};
    return map_init(&names->by_hash, memory, 0, tag);
}

void names_deinit(struct names *names) {
    memory_release(names->memory, names->all, names->capacity * sizeof(*names->all), names->tag);
    map_deinit(&names->by_hash);
}

static bool is_held(const struct names *names, uint32_t number) {
    return number < names->count && names->all[number].references > 0;
}

uint32_t names_next(const struct names *names) {
    const uint32_t next = is_held(names, names->last) ? names->all[names->last].next : NAME_NONE;
    return is_held(names, next) ? next : NAME_NONE;
}

uint32_t names_find(struct names *names, uint64_t hash) {
    uint32_t number = names_next(names);
    if (number == NAME_NONE || names->all[number].hash != hash) {
        const uint32_t *found = map_find(&names->by_hash, hash);
        if (found == NULL) {
            return NAME_NONE;
        }
        number = *found;
        if (is_held(names, names->last)) {
            names->all[names->last].next = number;
        }
    }
    names->last = number;
    return number;
}

/* Takes the number that was given back last, or else one that never was given. */
static uint32_t add(struct names *names, uint64_t hash) {
    const bool is_reused = names->first_free != NAME_NONE;
    const uint32_t number = is_reused ? names->first_free : names->count;
    if (!memory_make_room(names->memory, &names->all, &names->capacity, number, names->max,
                          sizeof(*names->all), names->tag) ||
        !map_set(&names->by_hash, hash, number)) {
        return NAME_NONE;
    }
    if (is_reused) {
        names->first_free = names->all[number].next;
    } else {
        names->count++;
    }
    names->all[number] = (struct name){.hash = hash, .references = 1};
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
        (void)map_remove(&names->by_hash, name->hash);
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
