/* base/map.h - a hash map from 64-bit keys to 32-bit values.
 *
 * It uses open addressing with linear probing, and doubles when it is 3/4 full. Deletion shifts
 * later cells back, so there are no tombstones. The map mixes the bits of each key, so any
 * distribution of keys works. A map belongs to one thread. */
#ifndef BASE_MAP_H
#define BASE_MAP_H

#include "base/memory.h"
#include <stdint.h>

struct map {
    struct map_cell *cells;
    uint32_t capacity; /* power of two */
    uint32_t count;
    struct memory *memory;
    enum henge_memory_tag tag;
};

struct map_cell {
    uint64_t key;
    uint32_t value;
    uint32_t used;
};

/* An empty map that has not allocated yet. */
struct map map_of(struct memory *memory, enum henge_memory_tag tag);
/* `expected` keys will fit before the map grows. Returns false if out of memory. */
bool map_init(struct map *map, struct memory *memory, uint32_t expected, enum henge_memory_tag tag);
/* Leaves the map empty and reusable. */
void map_deinit(struct map *map);
/* Returns the value, or NULL if the key is missing. The pointer is valid until the next map_set or
 * map_remove. */
uint32_t *map_find(const struct map *map, uint64_t key);
/* Reserves space for one more key, so that the next map_set cannot fail. Returns false if out of
 * memory. */
bool map_reserve(struct map *map);
/* Adds the key or replaces its value. Returns false, leaving the map unchanged, if out of
 * memory. */
bool map_set(struct map *map, uint64_t key, uint32_t value);
/* Returns false if the key was missing. */
bool map_remove(struct map *map, uint64_t key);

#endif
