/* core/node/rings/slot_map.c - see slot_map.h. */
#include "core/node/rings/slot_map.h"
#include "base/assert.h"
#include "membership/state/table.h"

void slot_map_init(struct slot_map *map, struct memory *memory, struct names *names,
                   uint32_t members_max) {
    *map = (struct slot_map){.memory = memory, .names = names, .capacity_max = members_max};
}

void slot_map_clear(struct slot_map *map) {
    for (uint32_t slot = 0; slot < map->capacity; slot++) {
        slot_map_release(map, slot);
    }
    memory_release(map->memory, map->shown, map->capacity * sizeof(*map->shown),
                   HENGE_MEMORY_MEMBER);
    map->shown = NULL;
    map->capacity = 0;
}

bool slot_map_reserve(struct slot_map *map, uint32_t slots) {
    while (map->capacity < slots) {
        if (!memory_grow_array(map->memory, &map->shown, &map->capacity, map->capacity,
                               map->capacity_max, sizeof(*map->shown), HENGE_MEMORY_MEMBER)) {
            return false;
        }
    }
    return true;
}

bool slot_map_assign(struct slot_map *map, uint32_t slot, uint64_t name_hash) {
    ASSERT(slot < map->capacity && map->shown[slot] == 0);
    const uint32_t shown = names_hold(map->names, name_hash);
    if (shown == NAME_NONE) {
        return false;
    }
    map->shown[slot] = (uint16_t)(shown + 1);
    return true;
}

void slot_map_release(struct slot_map *map, uint32_t slot) {
    const uint32_t shown = slot_map_shown(map, slot);
    if (shown != HENGE_NO_SLOT) {
        names_release(map->names, shown);
        map->shown[slot] = 0;
    }
}

void slot_map_verify(const struct slot_map *map, const struct table *table) {
    for (uint32_t slot = 0; slot < map->capacity; slot++) {
        const uint32_t shown = slot_map_shown(map, slot);
        if (shown == HENGE_NO_SLOT) {
            continue;
        }
        ASSERT(slot < table->count && shown < map->names->count);
        const struct name *name = &map->names->all[shown];
        const struct record *record = table_member(table, slot)->record; /* NULL: forgotten */
        ASSERT(name->references > 0);
        ASSERT(record == NULL || record->name_hash == name->hash);
    }
}
