/* base/heap.h - timers, as a binary min-heap of deadlines.
 *
 * Each timer has an ID in 0..capacity-1, and at most one deadline. The heap tracks the position of
 * each ID, so a deadline can be changed or removed in O(log n). A heap belongs to one thread. */
#ifndef BASE_HEAP_H
#define BASE_HEAP_H

#include "base/memory.h"
#include <stdint.h>

struct heap {
    struct heap_entry *entries;
    uint32_t *positions; /* by ID: the index in `entries` + 1, or 0 without a deadline */
    uint32_t count;
    uint32_t capacity;
};

struct heap_entry {
    uint64_t deadline;
    uint32_t id;
};

bool heap_init(struct heap *heap, struct memory *memory, uint32_t capacity);
void heap_deinit(struct heap *heap, struct memory *memory);
/* Sets or changes the deadline of a timer. TIME_NEVER removes it. */
void heap_set(struct heap *heap, uint32_t id, uint64_t deadline);
void heap_remove(struct heap *heap, uint32_t id);
/* Returns the earliest deadline, or TIME_NEVER if the heap is empty. */
uint64_t heap_deadline(const struct heap *heap);
/* Returns the ID with the earliest deadline. The heap must not be empty. */
uint32_t heap_top(const struct heap *heap);

#endif
