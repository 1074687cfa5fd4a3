/* base/hash_inline.h - hash64 without a call for short keys, for the lookup path. Any thread. */
#ifndef BASE_HASH_INLINE_H
#define BASE_HASH_INLINE_H

#include "base/hash.h"
#define XXH_INLINE_ALL
#include <xxhash.h>

/* Give the caller the attribute `flatten`. That leaves only XXH3's code for short keys, which needs
 * no stack frame. */
static inline uint64_t hash64_inline(const void *bytes, size_t size) {
    return size <= 16 ? XXH3_64bits(bytes, size) : hash64(bytes, size);
}

#endif
