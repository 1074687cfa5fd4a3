/* core/node/rings/slot_map.h - maps a node's local slots to the slots that it shows.
 *
 * A *local* slot indexes the node's member table, so it depends on the order in which the node
 * learned of its members. Views, rings and events use a *shown* slot instead, which belongs to the
 * member's name and is the same for all nodes of the thread, so that they can share rings.
 *
 * A member gets its shown slot before its first view, and views/slot_quarantine.h decides when it
 * is released. Each entry holds one reference to its name. Gossip thread only. */
#ifndef CORE_NODE_RINGS_SLOT_MAP_H
#define CORE_NODE_RINGS_SLOT_MAP_H

#include "base/names.h"
#include "henge/ring.h"

struct table;

struct slot_map {
    struct memory *memory;
    struct names *names; /* ring_cache.slots */
    uint16_t *shown;     /* by local slot: the shown slot + 1, or 0 if it has none */
    uint32_t capacity, capacity_max;
};

void slot_map_init(struct slot_map *map, struct memory *memory, struct names *names,
                   uint32_t members_max);
/* Releases all slots and all memory. The map remains usable. */
void slot_map_clear(struct slot_map *map);

/* Allocates the entries for the first `slots` local slots. Returns false if out of memory. */
bool slot_map_reserve(struct slot_map *map, uint32_t slots);
/* Gives a shown slot to a reserved entry that has none. Returns false if out of slots or memory. */
bool slot_map_assign(struct slot_map *map, uint32_t slot, uint64_t name_hash);
/* Has no effect if the local slot has no shown one. */
void slot_map_release(struct slot_map *map, uint32_t slot);

/* Returns HENGE_NO_SLOT if there is none. */
static inline uint32_t slot_map_shown(const struct slot_map *map, uint32_t slot) {
    const bool is_shown = slot < map->capacity && map->shown[slot] != 0;
    return is_shown ? map->shown[slot] - 1U : HENGE_NO_SLOT;
}

/* Asserts that no member has the shown slot of another name. O(members). */
void slot_map_verify(const struct slot_map *map, const struct table *table);

#endif
