/* base/hash.c - see hash.h. */
#include "base/hash.h"
#include <endian.h>
#include <string.h>
/* Inlined, because a call into a shared library costs as much as hashing 16 bytes. */
#define XXH_INLINE_ALL
#include <xxhash.h>

uint64_t hash64(const void *bytes, size_t size) {
    return XXH3_64bits(bytes, size);
}

uint64_t hash64_seeded(const void *bytes, size_t size, uint64_t seed) {
    return XXH3_64bits_withSeed(bytes, size, seed);
}

uint64_t hash64_text(const char *text) {
    return XXH3_64bits(text, strlen(text));
}

/* Hashes the little-endian bytes, so that the result is independent of byte order. The size is
 * constant, so flattening leaves only XXH3's few instructions for 16 bytes. */
__attribute__((flatten)) uint64_t hash64_pair(uint64_t first, uint64_t second) {
    const uint64_t words[2] = {htole64(first), htole64(second)};
    return XXH3_64bits(words, sizeof(words));
}

struct hash128 hash128_pieces(uint64_t seed, const void *const *pieces, const size_t *sizes,
                              size_t count) {
    XXH3_state_t state;
    XXH3_INITSTATE(&state);
    XXH3_128bits_reset_withSeed(&state, seed);
    for (size_t i = 0; i < count; i++) {
        if (sizes[i] > 0) {
            XXH3_128bits_update(&state, pieces[i], sizes[i]);
        }
    }
    XXH128_hash_t digest = XXH3_128bits_digest(&state);
    return (struct hash128){.low = digest.low64, .high = digest.high64};
}
