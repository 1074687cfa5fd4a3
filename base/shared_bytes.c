/* base/shared_bytes.c - see shared_bytes.h. */
#include "base/shared_bytes.h"
#include "base/memory_huge.h"
#include <unistd.h>

/* Page faults make the first write to a buffer about four times slower than the copy itself. */
enum { HUGE_PAGES_BYTES_MIN = 4 << 20 };

/* A large buffer takes whole pages, so that every holder counts what memory_alloc_huge does. */
static size_t size_for(size_t capacity) {
    const size_t unit = capacity >= HUGE_PAGES_BYTES_MIN ? (size_t)sysconf(_SC_PAGESIZE) : 1;
    return (sizeof(struct shared_bytes) + capacity + unit - 1) / unit * unit;
}

static size_t size_of(const struct shared_bytes *shared) {
    return size_for(shared->capacity);
}

struct shared_bytes *shared_bytes_create(struct memory *memory, size_t capacity,
                                         enum henge_memory_tag tag) {
    const size_t size = size_for(capacity);
    struct shared_bytes *shared = NULL;
    if (capacity >= HUGE_PAGES_BYTES_MIN && memory_is_default(memory)) {
        shared = memory_alloc_huge(memory, size, alignof(struct shared_bytes), tag);
    }
    const bool is_mapped = shared != NULL;
    if (!is_mapped) { /* malloc may have free memory even when the kernel refuses more */
        shared = memory_alloc(memory, size, tag);
    }
    if (shared == NULL) {
        return NULL;
    }
    atomic_init(&shared->holders, 1);
    shared->tag = tag;
    shared->is_mapped = is_mapped;
    shared->capacity = capacity;
    shared->allocator = memory->allocator;
    return shared;
}

static void destroy(struct shared_bytes *shared) {
    if (!shared->is_mapped) {
        shared->allocator.release(shared->allocator.context, shared, size_of(shared), shared->tag);
        return;
    }
    struct memory bare;
    memory_init(&bare, &shared->allocator);
    memory_release_huge(&bare, shared, size_of(shared), shared->tag);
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
        destroy(shared);
    }
}
