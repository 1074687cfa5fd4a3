/* tests/oracle/data/older.c - see older.h. */
#include "tests/oracle/data/older.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

enum { CLASSES = 31, LEAST_CLASS = 7, PAGE_BYTES = 4096 };
#define ARENA_BYTES ((size_t)1 << (CLASSES - 1))

void *older_library;
static uint8_t *arena;
static size_t arena_used;
static void *free_blocks[CLASSES]; /* by the logarithm of their size; each points to the next */

/* --- The arena --- */

static uint32_t class_of(size_t bytes) {
    uint32_t class = LEAST_CLASS;
    while (class < CLASSES - 1 && (size_t)1 << class < bytes) {
        class ++;
    }
    return class;
}

/* A block is aligned to its size, or to a page. */
static void *allocate(void *context, size_t bytes, size_t alignment, enum henge_memory_tag tag) {
    const uint32_t class = class_of(bytes);
    const size_t size = (size_t)1 << class, step = size < PAGE_BYTES ? size : PAGE_BYTES;
    void *block = free_blocks[class];
    (void)context, (void)tag;
    if (block != NULL) {
        memcpy(&free_blocks[class], block, sizeof(void *));
        return block;
    }
    arena_used = (arena_used + step - 1) / step * step + size;
    if (arena_used > ARENA_BYTES || alignment > step) {
        abort();
    }
    return arena + arena_used - size;
}

static void release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    (void)context, (void)tag;
    memcpy(block, &free_blocks[class_of(bytes)], sizeof(void *));
    free_blocks[class_of(bytes)] = block;
}

static void *resize(void *context, void *block, size_t old_bytes, size_t new_bytes,
                    size_t alignment, enum henge_memory_tag tag) {
    void *moved = allocate(context, new_bytes, alignment, tag);
    if (block != NULL) {
        memcpy(moved, block, old_bytes < new_bytes ? old_bytes : new_bytes);
        release(context, block, old_bytes, tag);
    }
    return moved;
}

const struct henge_allocator older_allocator = {
    .size_bytes = sizeof(older_allocator), .alloc = allocate, .resize = resize, .release = release};

bool older_owns(const void *handle) {
    return arena != NULL && (uintptr_t)handle - (uintptr_t)arena < ARENA_BYTES;
}

/* --- The library --- */

bool older_load(const char *path) {
    older_library = library_load(path);
    arena = mmap(NULL, ARENA_BYTES, PROT_READ | PROT_WRITE,
                 MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (arena == MAP_FAILED) {
        perror("data_oracle: cannot map the older release's memory");
    }
    return arena != MAP_FAILED;
}

bool older_is_loaded(void) {
    return older_library != NULL;
}
