/* base/memory.c - see memory.h and memory_huge.h. */
#include "base/memory.h"
#include "base/assert.h"
#include "base/caller_struct.h"
#include "base/memory_huge.h"
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { DEFAULT_ALIGNMENT = alignof(max_align_t), HUGE_PAGE_BYTES = 2 << 20 };

static void *malloc_alloc(void *context, size_t bytes, size_t alignment,
                          enum henge_memory_tag tag) {
    (void)context;
    (void)tag;
    if (alignment <= DEFAULT_ALIGNMENT) {
        return malloc(bytes);
    }
    void *block = NULL;
    return posix_memalign(&block, alignment, bytes) == 0 ? block : NULL;
}

static void *malloc_resize(void *context, void *block, size_t old_bytes, size_t new_bytes,
                           size_t alignment, enum henge_memory_tag tag) {
    if (alignment <= DEFAULT_ALIGNMENT) {
        return realloc(block, new_bytes);
    }
    void *moved = malloc_alloc(context, new_bytes, alignment, tag);
    if (moved != NULL) {
        memcpy(moved, block, old_bytes < new_bytes ? old_bytes : new_bytes);
        free(block);
    }
    return moved;
}

static void malloc_release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    (void)context;
    (void)bytes;
    (void)tag;
    free(block);
}

void memory_init(struct memory *memory, const struct henge_allocator *allocator) {
    memory->allocator = (struct henge_allocator){.size_bytes = sizeof(struct henge_allocator),
                                                 .alloc = malloc_alloc,
                                                 .resize = malloc_resize,
                                                 .release = malloc_release};
    /* The public function that was given the allocator has rejected any unknown fields. */
    (void)caller_struct_read(&memory->allocator, sizeof(memory->allocator),
                             CALLER_STRUCT_FIRST_BYTES(struct henge_allocator, release), allocator);
    for (size_t tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        atomic_init(&memory->held_bytes[tag], 0);
    }
    atomic_init(&memory->fail_after, -1);
}

void memory_fail_after(struct memory *memory, int64_t allocations) {
    atomic_store_explicit(&memory->fail_after, allocations, memory_order_relaxed);
}

/* Relaxed, because these counters publish no other data. */
static bool must_fail(struct memory *memory) {
    int64_t left = atomic_load_explicit(&memory->fail_after, memory_order_relaxed);
    while (left >= 0 &&
           !atomic_compare_exchange_weak_explicit(&memory->fail_after, &left, left - 1,
                                                  memory_order_relaxed, memory_order_relaxed)) {
    }
    return left == 0;
}

/* Ensures that the application's allocator never sees a request for 0 bytes. */
static size_t at_least_one(size_t bytes) {
    return bytes == 0 ? 1 : bytes;
}

static void count_held(struct memory *memory, enum henge_memory_tag tag, size_t added,
                       size_t removed) {
    atomic_fetch_add_explicit(&memory->held_bytes[tag], (uint64_t)added - (uint64_t)removed,
                              memory_order_relaxed);
}

void *memory_alloc_aligned(struct memory *memory, size_t bytes, size_t alignment,
                           enum henge_memory_tag tag) {
    ASSERT(tag < HENGE_MEMORY_TAG_COUNT);
    ASSERT(alignment > 0 && (alignment & (alignment - 1)) == 0);
    if (must_fail(memory)) {
        return NULL;
    }
    bytes = at_least_one(bytes);
    void *block = memory->allocator.alloc(memory->allocator.context, bytes, alignment, tag);
    if (block != NULL) {
        count_held(memory, tag, bytes, 0);
    }
    return block;
}

void *memory_alloc(struct memory *memory, size_t bytes, enum henge_memory_tag tag) {
    return memory_alloc_aligned(memory, bytes, DEFAULT_ALIGNMENT, tag);
}

/* calloc maps large blocks directly, so their pages stay unallocated until they are written. */
static void *zeroed(struct memory *memory, size_t bytes, enum henge_memory_tag tag) {
    const struct henge_allocator *allocator = &memory->allocator;
    if (allocator->alloc == malloc_alloc) {
        return calloc(1, bytes);
    }
    void *block = allocator->alloc(allocator->context, bytes, DEFAULT_ALIGNMENT, tag);
    return block != NULL ? memset(block, 0, bytes) : NULL;
}

void *memory_alloc_zeroed(struct memory *memory, size_t bytes, enum henge_memory_tag tag) {
    ASSERT(tag < HENGE_MEMORY_TAG_COUNT);
    if (must_fail(memory)) {
        return NULL;
    }
    bytes = at_least_one(bytes);
    void *block = zeroed(memory, bytes, tag);
    if (block != NULL) {
        count_held(memory, tag, bytes, 0);
    }
    return block;
}

void *memory_alloc_array(struct memory *memory, size_t count, size_t size,
                         enum henge_memory_tag tag) {
    size_t bytes = 0;
    if (ckd_mul(&bytes, count, size)) {
        return NULL;
    }
    return memory_alloc_zeroed(memory, bytes, tag);
}

void *memory_resize(struct memory *memory, void *block, size_t old_bytes, size_t new_bytes,
                    enum henge_memory_tag tag) {
    if (block == NULL) {
        return memory_alloc(memory, new_bytes, tag);
    }
    ASSERT(tag < HENGE_MEMORY_TAG_COUNT);
    if (must_fail(memory)) {
        return NULL;
    }
    old_bytes = at_least_one(old_bytes);
    new_bytes = at_least_one(new_bytes);
    void *moved = memory->allocator.resize(memory->allocator.context, block, old_bytes, new_bytes,
                                           DEFAULT_ALIGNMENT, tag);
    if (moved != NULL) {
        count_held(memory, tag, new_bytes, old_bytes);
    }
    return moved;
}

bool memory_grow_array(struct memory *memory, void *array, uint32_t *capacity, uint32_t count,
                       uint32_t max, size_t size, enum henge_memory_tag tag) {
    if (count < *capacity) {
        return true;
    }
    const uint64_t wanted = (uint64_t)*capacity + *capacity / 2 + 2;
    const uint32_t more = wanted < max ? (uint32_t)wanted : max;
    if (*capacity >= max) {
        return false;
    }
    unsigned char *elements;
    memcpy(&elements, array, sizeof(elements));
    const size_t old_bytes = *capacity * size;
    elements = memory_resize(memory, elements, old_bytes, more * size, tag);
    if (elements == NULL) {
        return false;
    }
    memset(elements + old_bytes, 0, more * size - old_bytes);
    memcpy(array, &elements, sizeof(elements));
    *capacity = more;
    return true;
}

uint32_t slots_capacity(uint32_t before, uint32_t slot, uint32_t max, uint32_t expected) {
    enum { CAPACITY_FIRST = 16, EXPECTED_PART = 16 };
    uint64_t capacity = before;
    while (capacity <= slot) {
        capacity += capacity / 8 + CAPACITY_FIRST;
    }
    if (capacity < expected && slot >= expected / EXPECTED_PART) {
        capacity = expected;
    }
    return capacity < max ? (uint32_t)capacity : max;
}

void memory_release(struct memory *memory, void *block, size_t bytes, enum henge_memory_tag tag) {
    if (block == NULL) {
        return;
    }
    ASSERT(tag < HENGE_MEMORY_TAG_COUNT);
    bytes = at_least_one(bytes);
    count_held(memory, tag, 0, bytes);
    memory->allocator.release(memory->allocator.context, block, bytes, tag);
}

/* Blocks that henge maps itself. */

bool memory_is_default(const struct memory *memory) {
    return memory->allocator.release == malloc_release;
}

static size_t page_bytes(void) {
    return (size_t)sysconf(_SC_PAGESIZE);
}

static char *map(struct memory *memory, size_t bytes) {
    if (must_fail(memory)) {
        return NULL;
    }
    char *start = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return start != MAP_FAILED ? start : NULL;
}

/* A smaller block contains no whole page, so nothing of it is ever discarded. */
static bool is_discardable_mapped(const struct memory *memory, size_t bytes) {
    return memory_is_default(memory) && bytes >= page_bytes();
}

void *memory_alloc_discardable(struct memory *memory, size_t bytes, size_t alignment,
                               enum henge_memory_tag tag) {
    if (!is_discardable_mapped(memory, bytes)) {
        return memory_alloc_aligned(memory, bytes, alignment, tag);
    }
    void *block = map(memory, bytes);
    if (block != NULL) {
        (void)madvise(block, bytes, MADV_NOHUGEPAGE); /* untouched pages must cost nothing */
        count_held(memory, tag, bytes, 0);
    }
    return block;
}

void memory_release_discardable(struct memory *memory, void *block, size_t bytes,
                                enum henge_memory_tag tag) {
    if (block == NULL || !is_discardable_mapped(memory, bytes)) {
        memory_release(memory, block, bytes, tag);
        return;
    }
    count_held(memory, tag, 0, bytes);
    (void)munmap(block, bytes);
}

void memory_discard(const struct memory *memory, void *start, size_t bytes) {
    const size_t page = page_bytes(), skipped = (0 - (uintptr_t)start) % page;
    if (bytes < skipped + page) {
        return;
    }
    char *pages = (char *)start + skipped;
    const size_t size = (bytes - skipped) / page * page;
    if (memory_is_default(memory)) {
        (void)madvise(pages, size, MADV_DONTNEED); /* locked pages just stay */
    } else if (memory->allocator.discard != NULL) {
        memory->allocator.discard(memory->allocator.context, pages, size);
    }
}

static bool is_huge_mapped(const struct memory *memory, size_t bytes) {
    return memory_is_default(memory) && bytes >= HUGE_PAGE_BYTES - HUGE_PAGE_BYTES / 8;
}

static size_t huge_bytes(size_t bytes) {
    const size_t page = page_bytes();
    return bytes < HUGE_PAGE_BYTES ? HUGE_PAGE_BYTES : (bytes + page - 1) / page * page;
}

/* It maps the block, because malloc would fragment its heap with so large an alignment. */
void *memory_alloc_huge(struct memory *memory, size_t bytes, size_t alignment,
                        enum henge_memory_tag tag) {
    if (!is_huge_mapped(memory, bytes)) {
        return memory_alloc_aligned(memory, bytes, alignment, tag);
    }
    const size_t size = huge_bytes(bytes);
    char *start = map(memory, size + HUGE_PAGE_BYTES);
    if (start == NULL) {
        return NULL;
    }
    const size_t before = (0 - (uintptr_t)start) % HUGE_PAGE_BYTES;
    if (before > 0) {
        (void)munmap(start, before);
    }
    (void)munmap(start + before + size, HUGE_PAGE_BYTES - before);
    (void)madvise(start + before, size, MADV_HUGEPAGE);
    count_held(memory, tag, size, 0);
    return start + before;
}

void memory_release_huge(struct memory *memory, void *block, size_t bytes,
                         enum henge_memory_tag tag) {
    if (block == NULL || !is_huge_mapped(memory, bytes)) {
        memory_release(memory, block, bytes, tag);
        return;
    }
    count_held(memory, tag, 0, huge_bytes(bytes));
    (void)munmap(block, huge_bytes(bytes));
}
