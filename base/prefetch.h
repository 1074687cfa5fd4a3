/* base/prefetch.h - software prefetching. It is only a hint, which neither blocks nor changes any
 * result.
 *
 * A chain of pointers is prefetched in *stages*. Each stage reads only what earlier stages have
 * prefetched, and prefetches what that points to. The caller runs one stage for a group of chains
 * before starting the next, so their cache misses overlap (group prefetching: Chen, Ailamaki,
 * Gibbons, Mowry, "Improving Hash Join Performance through Prefetching", ICDE 2004). */
#ifndef BASE_PREFETCH_H
#define BASE_PREFETCH_H

#include <stddef.h>
#include <stdint.h>

enum { PREFETCH_LINE_BYTES = 64 };

static inline void prefetch_bytes(const void *start, size_t bytes) {
    const uintptr_t first = (uintptr_t)start; /* may be NULL, which rules out pointer arithmetic */
    for (size_t at = 0; at < bytes; at += PREFETCH_LINE_BYTES) {
        __builtin_prefetch((const void *)(first + at));
    }
    if (bytes > 0) {
        __builtin_prefetch((const void *)(first + bytes - 1));
    }
    /* Otherwise gcc considers a function that only prefetches to have no effect, and removes its
     * calls. */
    __asm__ volatile("");
}

/* Prefetches the fields of a struct from `first` to `last`. */
#define PREFETCH_FIELDS(object, first, last)                                                       \
    prefetch_bytes((const char *)(object) + offsetof(typeof(*(object)), first),                    \
                   offsetof(typeof(*(object)), last) + sizeof((object)->last) -                    \
                       offsetof(typeof(*(object)), first))

#endif
