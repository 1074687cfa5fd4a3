/* base/shared_bytes.h - a large buffer with a reference count, so that it can wait in several
 * queues without being copied.
 *
 * Each holder counts the whole buffer in its own `struct memory`, as it would count a copy, and the
 * buffer may outlive the one that created it. Bytes that another holder refers to must not change.
 * Any thread. */
#ifndef BASE_SHARED_BYTES_H
#define BASE_SHARED_BYTES_H

#include "base/memory.h"

struct shared_bytes {
    _Atomic uint32_t holders;
    enum henge_memory_tag tag;
    size_t capacity;
    struct henge_allocator allocator;
    bool is_mapped; /* it comes from memory_alloc_huge */
    alignas(max_align_t) uint8_t bytes[];
};

/* Returns an uninitialized buffer with one holder, or NULL if out of memory. */
struct shared_bytes *shared_bytes_create(struct memory *memory, size_t capacity,
                                         enum henge_memory_tag tag);
/* Adds a holder, and returns `shared`. */
struct shared_bytes *shared_bytes_hold(struct memory *memory, struct shared_bytes *shared,
                                       enum henge_memory_tag tag);
/* Returns whether the caller is the only holder, who may then change the bytes. */
static inline bool shared_bytes_is_exclusive(const struct shared_bytes *shared) {
    /* Acquire: pairs with shared_bytes_release. */
    return atomic_load_explicit(&shared->holders, memory_order_acquire) == 1;
}
/* The last holder frees the buffer. NULL is ignored. */
void shared_bytes_release(struct memory *memory, struct shared_bytes *shared,
                          enum henge_memory_tag tag);

#endif
