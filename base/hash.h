/* base/hash.h - hash functions (XXH3). Only hash.c includes xxhash.
 *
 * The results are part of the protocol, since nodes compare fingerprints and compute each other's
 * tokens. They must therefore never change, and are independent of byte order. They are not
 * cryptographic. Any thread. */
#ifndef BASE_HASH_H
#define BASE_HASH_H

#include <stddef.h>
#include <stdint.h>

uint64_t hash64(const void *bytes, size_t size);
uint64_t hash64_seeded(const void *bytes, size_t size, uint64_t seed);
uint64_t hash64_text(const char *text);
/* Hashes an ordered pair of integers. */
uint64_t hash64_pair(uint64_t first, uint64_t second);

struct hash128 {
    uint64_t low, high;
};

/* Hashes the concatenation of several pieces. */
struct hash128 hash128_pieces(uint64_t seed, const void *const *pieces, const size_t *sizes,
                              size_t count);

#endif
