/* services/simulation/array.h - growing arrays for simulations, which abort when out of memory. */
#ifndef SERVICES_SIMULATION_ARRAY_H
#define SERVICES_SIMULATION_ARRAY_H

#include "base/assert.h"
#include <stdlib.h>

/* Returns the array with space for one more than its `count` items. The capacity is implicit: it
 * doubles whenever the count reaches a power of two. An empty array may be NULL. */
static inline void *array_grow(void *items, size_t count, size_t item_bytes) {
    if ((count & (count - 1)) == 0) {
        items = realloc(items, (count == 0 ? 1 : 2 * count) * item_bytes);
        ASSERT(items != NULL);
    }
    return items;
}

#endif
