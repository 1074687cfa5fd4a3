/* tests/support/hooked_allocator.h - an allocator that a test can observe and make fail.
 *
 * A resize always moves the block, so the hooks see it as an allocation followed by a release. The
 * hooks run on whichever thread allocates. */
#ifndef TESTS_SUPPORT_HOOKED_ALLOCATOR_H
#define TESTS_SUPPORT_HOOKED_ALLOCATOR_H

#include "henge/henge.h"
#include <stdlib.h>
#include <string.h>

/* Either hook may be NULL. */
struct allocator_hooks {
    bool (*should_fail)(size_t bytes, enum henge_memory_tag tag);
    void (*before_release)(const void *block, size_t bytes);
};

static inline void *hooked_alloc(void *context, size_t bytes, size_t alignment,
                                 enum henge_memory_tag tag) {
    const struct allocator_hooks *hooks = context;
    void *block = NULL;
    if (hooks->should_fail != NULL && hooks->should_fail(bytes, tag)) {
        return NULL;
    }
    if (posix_memalign(&block, alignment > sizeof(void *) ? alignment : sizeof(void *), bytes) !=
        0) {
        abort(); /* only the test decides which allocations fail */
    }
    return block;
}

static inline void hooked_release(void *context, void *block, size_t bytes,
                                  enum henge_memory_tag tag) {
    const struct allocator_hooks *hooks = context;
    (void)tag;
    if (hooks->before_release != NULL) {
        hooks->before_release(block, bytes);
    }
    free(block);
}

static inline void *hooked_resize(void *context, void *block, size_t old_bytes, size_t new_bytes,
                                  size_t alignment, enum henge_memory_tag tag) {
    void *moved = hooked_alloc(context, new_bytes, alignment, tag);
    if (moved != NULL && block != NULL) {
        memcpy(moved, block, old_bytes < new_bytes ? old_bytes : new_bytes);
        hooked_release(context, block, old_bytes, tag);
    }
    return moved;
}

/* Takes initializers of struct allocator_hooks. Declare the allocator at file scope, so that its
 * hooks have static storage. */
#define HOOKED_ALLOCATOR(...)                                                                      \
    {                                                                                              \
        .size_bytes = sizeof(struct henge_allocator),                                              \
        .context = &(struct allocator_hooks){__VA_ARGS__}, .alloc = hooked_alloc,                  \
        .resize = hooked_resize, .release = hooked_release                                         \
    }

#endif
