/* allocator.c - see allocator.h.
 *
 * jemalloc keeps blocks of 8 MiB or more in a dedicated arena, and returns each one to the kernel
 * when it is freed. Every copy of a large value then faults in all of its pages, which takes
 * several times as long as the copy. So that arena keeps its free pages for a moment, and a
 * background thread returns them, instead of a thread that serves requests. */
#include "replication/servers/frontend/support/allocator.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/types.h>
#include <unistd.h>

enum { OVERSIZE_BYTES = 8 << 20, DECAY_MS = 2000 };

/* Weak, because builds with a sanitizer do not link jemalloc. */
__attribute__((weak, visibility("default"))) int
mallctl(const char *name, void *old, size_t *old_bytes, void *value, size_t value_bytes);

static bool set_in_arena(unsigned arena, const char *setting, void *value, size_t value_bytes) {
    char name[64];
    snprintf(name, sizeof(name), "arena.%u.%s", arena, setting);
    return mallctl(name, NULL, NULL, value, value_bytes) == 0;
}

static void keep_free_pages(unsigned arena) {
    size_t never = SIZE_MAX;
    ssize_t decay_ms = DECAY_MS;
    if (set_in_arena(arena, "dirty_decay_ms", &decay_ms, sizeof(decay_ms))) {
        /* Versions before 5.3 lack this setting, and do not need it. */
        (void)set_in_arena(arena, "oversize_threshold", &never, sizeof(never));
    }
}

void allocator_tune(void) {
    unsigned arena;
    size_t arena_bytes = sizeof(arena), threads = 1;
    bool is_on = true;
    if (mallctl == NULL) {
        return;
    }
    void *block = malloc(OVERSIZE_BYTES); /* creates the arena */
    /* Without the thread, an idle process would keep the pages forever. */
    if (block != NULL &&
        mallctl("arenas.lookup", &arena, &arena_bytes, (void *)&block, sizeof(block)) == 0 &&
        mallctl("max_background_threads", NULL, NULL, &threads, sizeof(threads)) == 0 &&
        mallctl("background_thread", NULL, NULL, &is_on, sizeof(is_on)) == 0) {
        keep_free_pages(arena);
    }
    free(block);
}

/* A thread that has chosen its arena also takes its large blocks from there. */
void allocator_isolate_thread(void) {
    unsigned arena;
    bool is_on = false;
    size_t arena_bytes = sizeof(arena), is_on_bytes = sizeof(is_on);
    if (mallctl != NULL && mallctl("background_thread", &is_on, &is_on_bytes, NULL, 0) == 0 &&
        is_on && mallctl("arenas.create", &arena, &arena_bytes, NULL, 0) == 0 &&
        mallctl("thread.arena", NULL, NULL, &arena, sizeof(arena)) == 0) {
        keep_free_pages(arena);
    }
}

void allocator_prefer_huge_pages(void *memory, size_t size) {
    const size_t page = (size_t)sysconf(_SC_PAGESIZE), skipped = -(uintptr_t)memory % page;
    if (size > skipped) { /* it fails if the kernel has none */
        (void)madvise((char *)memory + skipped, (size - skipped) / page * page, MADV_HUGEPAGE);
    }
}
