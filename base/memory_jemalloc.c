/* base/memory_jemalloc.c - see henge/jemalloc.h. Only this file includes jemalloc.
 *
 * The allocator's context is the arena index. The thread cache is bypassed, because a cached block
 * would outlive its arena. */
#include "henge/jemalloc.h"
#include <jemalloc/jemalloc.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/types.h>

enum { CONTROL_NAME_BYTES = 64, FREE_KEPT_MS = 1000 };
enum { ALLOCATOR_FIRST_BYTES = offsetof(struct henge_allocator, discard) };

static unsigned arena_of(const void *context) {
    return (unsigned)(uintptr_t)context;
}

static int flags_of(const void *context, size_t alignment) {
    return MALLOCX_ARENA(arena_of(context)) | MALLOCX_TCACHE_NONE |
           MALLOCX_LG_ALIGN(__builtin_ctzll(alignment));
}

static void *arena_alloc(void *context, size_t bytes, size_t alignment, enum henge_memory_tag tag) {
    (void)tag;
    return mallocx(bytes, flags_of(context, alignment));
}

static void *arena_resize(void *context, void *block, size_t old_bytes, size_t new_bytes,
                          size_t alignment, enum henge_memory_tag tag) {
    (void)old_bytes;
    (void)tag;
    return rallocx(block, new_bytes, flags_of(context, alignment));
}

static void arena_release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    (void)context;
    (void)bytes; /* sdallocx could use it, but also needs the alignment */
    (void)tag;
    dallocx(block, MALLOCX_TCACHE_NONE);
}

/* The arena maps its own pages, and shares them with no other. */
static void arena_discard(void *context, void *start, size_t bytes) {
    (void)context;
    (void)madvise(start, bytes, MADV_DONTNEED);
}

static bool decay_set(unsigned arena, const char *what, ssize_t ms) {
    char name[CONTROL_NAME_BYTES];
    snprintf(name, sizeof(name), "arena.%u.%s_decay_ms", arena, what);
    return mallctl(name, NULL, NULL, &ms, sizeof(ms)) == 0;
}

/* jemalloc returns free pages to the system only during allocations and frees, and an idle node
 * makes none. A background thread therefore purges them, and sleeps when it has nothing to do. If
 * it cannot be started, the process keeps its free pages. */
static void purger_start(void) {
    size_t threads = 1;
    bool is_wanted = true;
    (void)mallctl("max_background_threads", NULL, NULL, &threads, sizeof(threads));
    (void)mallctl("background_thread", NULL, NULL, &is_wanted, sizeof(is_wanted));
}

enum henge_status henge_jemalloc_create_sized(struct henge_allocator *allocator_out,
                                              size_t size_bytes) {
    if (size_bytes < ALLOCATOR_FIRST_BYTES) {
        return HENGE_INVALID;
    }
    unsigned arena = 0;
    size_t arena_bytes = sizeof(arena);
    if (mallctl("arenas.create", &arena, &arena_bytes, NULL, 0) != 0) {
        return HENGE_SYSTEM;
    }
    /* Purge all free pages after a second, so that a burst of changes does not keep memory
     * resident. "Muzzy" pages (MADV_FREE) would still be charged to this process. */
    if (!decay_set(arena, "dirty", FREE_KEPT_MS) || !decay_set(arena, "muzzy", 0)) {
        return HENGE_SYSTEM;
    }
    purger_start();
    const struct henge_allocator own = {.size_bytes =
                                            size_bytes < sizeof(own) ? size_bytes : sizeof(own),
                                        .context = (void *)(uintptr_t)arena,
                                        .alloc = arena_alloc,
                                        .resize = arena_resize,
                                        .release = arena_release,
                                        .discard = arena_discard};
    memset(allocator_out, 0, size_bytes);
    memcpy(allocator_out, &own, own.size_bytes);
    return HENGE_OK;
}

void henge_jemalloc_destroy(struct henge_allocator *allocator) {
    char name[CONTROL_NAME_BYTES];
    snprintf(name, sizeof(name), "arena.%u.destroy", arena_of(allocator->context));
    mallctl(name, NULL, NULL, NULL, 0);
    memset(allocator, 0,
           allocator->size_bytes < sizeof(*allocator) ? ALLOCATOR_FIRST_BYTES : sizeof(*allocator));
}

static int read_size(unsigned arena, const char *what, size_t *value_out) {
    char name[CONTROL_NAME_BYTES];
    size_t value_bytes = sizeof(*value_out);
    snprintf(name, sizeof(name), "stats.arenas.%u.%s", arena, what);
    return mallctl(name, value_out, &value_bytes, NULL, 0);
}

enum henge_status henge_jemalloc_stats(const struct henge_allocator *allocator,
                                       size_t *allocated_bytes_out, size_t *mapped_bytes_out) {
    unsigned arena = arena_of(allocator->context);
    uint64_t refresh = 1; /* jemalloc's statistics are a snapshot, which this refreshes */
    size_t small = 0, large = 0, mapped = 0;
    if (mallctl("epoch", NULL, NULL, &refresh, sizeof(refresh)) != 0 ||
        read_size(arena, "small.allocated", &small) != 0 ||
        read_size(arena, "large.allocated", &large) != 0 ||
        read_size(arena, "mapped", &mapped) != 0) {
        return HENGE_SYSTEM;
    }
    *allocated_bytes_out = small + large;
    *mapped_bytes_out = mapped;
    return HENGE_OK;
}
