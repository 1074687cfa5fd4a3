/* base/memory.h - allocates memory through the application's allocator, and accounts for it.
 *
 * A runtime has one struct memory, which any thread may use. Callers pass a block's size and tag
 * both to allocate and to release it, so the accounting needs no block headers. A request for 0
 * bytes allocates one byte.
 *
 * madvise is called only on mappings that this module has created. Any other memory belongs to the
 * application, which may have registered it for DMA, and which may have replaced malloc. */
#ifndef BASE_MEMORY_H
#define BASE_MEMORY_H

#include "henge/runtime.h"
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct memory {
    struct henge_allocator allocator;
    _Atomic uint64_t held_bytes[HENGE_MEMORY_TAG_COUNT]; /* relaxed: any thread may read them */
    _Atomic int64_t fail_after;                          /* see memory_fail_after; -1 disables it */
};

/* A NULL allocator selects malloc. */
void memory_init(struct memory *memory, const struct henge_allocator *allocator);
/* Returns false if the application has supplied an allocator. */
bool memory_is_default(const struct memory *memory);
/* For tests: the next `allocations` calls that allocate or resize succeed, and the one after them
 * fails. */
void memory_fail_after(struct memory *memory, int64_t allocations);

void *memory_alloc(struct memory *memory, size_t bytes, enum henge_memory_tag tag);
void *memory_alloc_zeroed(struct memory *memory, size_t bytes, enum henge_memory_tag tag);
void *memory_alloc_aligned(struct memory *memory, size_t bytes, size_t alignment,
                           enum henge_memory_tag tag);
/* Returns NULL, leaving the old block unchanged, if out of memory. New bytes are not zeroed. */
void *memory_resize(struct memory *memory, void *block, size_t old_bytes, size_t new_bytes,
                    enum henge_memory_tag tag);
/* Ensures that an array with `count` elements and the given *capacity can hold one more. `array` is
 * the address of the caller's pointer to it. A full array grows by half plus two, up to `max`
 * elements, and may move. New elements are zeroed. Returns false, and changes nothing, if the array
 * is at `max` or allocation fails.
 *
 * Intended for rarely used tables, which start as NULL with capacity 0 and cost nothing until they
 * are needed. */
bool memory_grow_array(struct memory *memory, void *array, uint32_t *capacity, uint32_t count,
                       uint32_t max, size_t size, enum henge_memory_tag tag);
/* Returns the new capacity for a per-node array that must hold `slot`, which is below `max`.
 *
 * Arrays grow by only an eighth, because unused elements cost memory in every node. Each step
 * copies the array and fragments the heap, however, so if the `expected` number of members is known
 * (nonzero), the array jumps to that size once a sixteenth of them have arrived. */
uint32_t slots_capacity(uint32_t before, uint32_t slot, uint32_t max, uint32_t expected);
/* `bytes` is the size that was requested. A NULL block is ignored. */
void memory_release(struct memory *memory, void *block, size_t bytes, enum henge_memory_tag tag);
/* Allocates count * size zeroed bytes. Also returns NULL if the product overflows. */
void *memory_alloc_array(struct memory *memory, size_t count, size_t size,
                         enum henge_memory_tag tag);

/* Allocates a block that is sized for bursts, and whose idle parts may be discarded. The alignment
 * is at most a page. */
void *memory_alloc_discardable(struct memory *memory, size_t bytes, size_t alignment,
                               enum henge_memory_tag tag);
void memory_release_discardable(struct memory *memory, void *block, size_t bytes,
                                enum henge_memory_tag tag);
/* Gives up the whole pages within this part of a discardable block, if the allocator allows it. The
 * block stays allocated, and the bytes are undefined until they are written again. */
void memory_discard(const struct memory *memory, void *start, size_t bytes);

#endif
