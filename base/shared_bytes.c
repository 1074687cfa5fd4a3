/* base/shared_bytes.c - see shared_bytes.h. */
#include "base/shared_bytes.h"

/* Page faults make the first write to a buffer about four times slower than the copy itself. */
enum { HUGE_PAGES_BYTES_MIN = 4 << 20 };

static size_t size_of(const struct shared_bytes *shared) {
    return sizeof(*shared) + shared->capacity;
}

struct shared_bytes *shared_bytes_create(struct memory *memory, size_t capacity,
                                         enum henge_memory_tag tag) {
    struct shared_bytes *shared = memory_alloc(memory, sizeof(*shared) + capacity, tag);
    if (shared == NULL) {
        return NULL;
    }
    if (capacity >= HUGE_PAGES_BYTES_MIN) {
        memory_prefer_huge_pages(memory, shared->bytes, capacity);
    }
    atomic_init(&shared->holders, 1);
    shared->tag = tag;
    shared->capacity = capacity;
    shared->allocator = memory->allocator;
    return shared;
}

/* Relaxed, because the caller already has access through another holder. */
struct shared_bytes *shared_bytes_hold(struct memory *memory, struct shared_bytes *shared,
                                       enum henge_memory_tag tag) {
    atomic_fetch_add_explicit(&shared->holders, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&memory->held_bytes[tag], size_of(shared), memory_order_relaxed);
    return shared;
}

void shared_bytes_release(struct memory *memory, struct shared_bytes *shared,
                          enum henge_memory_tag tag) {
    if (shared == NULL) {
        return;
    }
    atomic_fetch_sub_explicit(&memory->held_bytes[tag], size_of(shared), memory_order_relaxed);
    /* Acquire and release: the other holders' accesses precede the free. */
    if (atomic_fetch_sub_explicit(&shared->holders, 1, memory_order_acq_rel) == 1) {
        shared->allocator.release(shared->allocator.context, shared, size_of(shared), shared->tag);
    }
}
