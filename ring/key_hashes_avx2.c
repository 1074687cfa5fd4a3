/* ring/key_hashes_avx2.c - XXH3 of four keys at a time, for keys of 9 to 16 bytes.
 *
 * It follows the xxHash specification, "XXH3 Algorithm Description (for small inputs)", with seed 0
 * and the default secret. The xxHash library remains the definition, and test_key_hashes.c compares
 * the two. Nothing here may run until kernel.c has checked that the processor supports AVX2. */
#include "ring/key_hashes.h"

#ifdef __x86_64__
#include <immintrin.h>

#define AVX2 __attribute__((target("avx2")))

enum { LANES = 4, BYTES_MIN = 9, BYTES_MAX = 16 };

/* The secret's words at offsets 24 and 32, and at 40 and 48. */
#define FIRST_SECRET (UINT64_C(0x1f67b3b7a4a44072) ^ UINT64_C(0x78e5c0cc4ee679cb))
#define LAST_SECRET (UINT64_C(0x2172ffcc7dd05a82) ^ UINT64_C(0x8e2443f7744608b8))
#define AVALANCHE_PRIME UINT64_C(0x165667919e3779f9)

typedef uint64_t lanes
    __attribute__((vector_size(LANES * sizeof(uint64_t)), aligned(8), may_alias));

/* Multiplies the lower halves, which is all that AVX2 offers. */
AVX2 static inline lanes multiply_halves(lanes left, lanes right) {
    return (lanes)_mm256_mul_epu32((__m256i)left, (__m256i)right);
}

/* The lower 64 bits of the 128-bit product, XORed with the upper ones. */
AVX2 static inline lanes multiply_and_fold(lanes left, lanes right) {
    const lanes lowest = multiply_halves(left, right);
    const lanes upper = multiply_halves(left >> 32, right) + (lowest >> 32);
    const lanes middle = multiply_halves(left, right >> 32) + (upper & UINT32_MAX);
    const lanes low = (lanes)_mm256_blend_epi32((__m256i)lowest, (__m256i)(middle << 32), 0xaa);
    return low ^ (multiply_halves(left >> 32, right >> 32) + (upper >> 32) + (middle >> 32));
}

AVX2 static inline lanes swap_bytes(lanes words) {
    const lanes order = {0x0001020304050607, 0x08090a0b0c0d0e0f, 0x0001020304050607,
                         0x08090a0b0c0d0e0f};
    return (lanes)_mm256_shuffle_epi8((__m256i)words, (__m256i)order);
}

AVX2 static inline lanes avalanche(lanes sum) {
    const lanes prime = AVALANCHE_PRIME + (lanes){0};
    const lanes mixed = sum ^ sum >> 37;
    const lanes cross = multiply_halves(mixed >> 32, prime) + multiply_halves(mixed, prime >> 32);
    const lanes product = multiply_halves(mixed, prime) + (cross << 32);
    return product ^ product >> 32;
}

/* The first and the last 8 bytes of a key. */
AVX2 static inline __m128i ends_of(const struct henge_key *key, bool is_longest) {
    const uint8_t *bytes = key->bytes;
    if (is_longest) {
        return _mm_loadu_si128((const void *)bytes);
    }
    const __m128 first = _mm_castsi128_ps(_mm_loadl_epi64((const void *)bytes));
    return _mm_castps_si128(_mm_loadh_pi(first, (const void *)(bytes + key->size - 8)));
}

AVX2 static inline lanes sizes_of(const struct henge_key *keys) {
    static_assert(sizeof(*keys) == 16 && offsetof(struct henge_key, size) == 8, "two per vector");
    const __m256i sizes = _mm256_unpackhi_epi64(_mm256_loadu_si256((const void *)&keys[0]),
                                                _mm256_loadu_si256((const void *)&keys[2]));
    return (lanes)_mm256_permute4x64_epi64(sizes, _MM_SHUFFLE(3, 1, 2, 0));
}

/* Everything before the avalanche, for four keys. */
AVX2 static inline lanes mix_keys(const struct henge_key *keys, bool are_longest) {
    const __m256i evens =
        _mm256_set_m128i(ends_of(&keys[2], are_longest), ends_of(&keys[0], are_longest));
    const __m256i odds =
        _mm256_set_m128i(ends_of(&keys[3], are_longest), ends_of(&keys[1], are_longest));
    const lanes first = (lanes)_mm256_unpacklo_epi64(evens, odds) ^ FIRST_SECRET;
    const lanes last = (lanes)_mm256_unpackhi_epi64(evens, odds) ^ LAST_SECRET;
    const lanes longest = BYTES_MAX + (lanes){0};
    const lanes sizes = are_longest ? longest : sizes_of(keys);
    return sizes + swap_bytes(first) + last + multiply_and_fold(first, last);
}

/* Returns the union of the bits of BYTES_MAX - size. */
AVX2 static inline uint64_t shortfalls_of(const struct henge_key *keys, size_t count) {
    lanes all = {0};
    for (size_t i = 0; i < count; i += LANES) {
        all |= (BYTES_MAX - *(const lanes *)&keys[i]) | (BYTES_MAX - *(const lanes *)&keys[i + 2]);
    }
    return all[1] | all[3]; /* the other lanes had pointers */
}

/* Two short loops overlap more keys than a long one. */
__attribute__((always_inline)) AVX2 static inline void
hash_lanes(const struct henge_key *keys, size_t count, bool are_longest, uint64_t *hashes_out) {
    for (size_t i = 0; i < count; i += LANES) {
        *(lanes *)&hashes_out[i] = mix_keys(&keys[i], are_longest);
    }
    for (size_t i = 0; i < count; i += LANES) {
        *(lanes *)&hashes_out[i] = avalanche(*(const lanes *)&hashes_out[i]);
    }
}

AVX2 void key_hashes_avx2(const struct henge_key *keys, size_t count, uint64_t *hashes_out) {
    size_t done = count - count % LANES;
    const uint64_t shortfalls = shortfalls_of(keys, done);
    if (shortfalls == 0) {
        hash_lanes(keys, done, true, hashes_out);
    } else if (shortfalls <= BYTES_MAX - BYTES_MIN) {
        hash_lanes(keys, done, false, hashes_out);
    } else {
        done = 0;
    }
    if (done < count) {
        key_hashes(&keys[done], count - done, &hashes_out[done]);
    }
}
#endif
