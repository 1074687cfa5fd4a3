/* ring/kernel_avx2.c - the AVX2 lookup kernel, which compares all sixteen thresholds in one
 * instruction.
 *
 * The compiler may use AVX2 and BMI2 anywhere in this file, so nothing in it may run until kernel.c
 * has checked that the processor supports them. */
#include "ring/ring_internal.h"

#ifdef __x86_64__
#ifdef __clang__
#pragma clang attribute push(__attribute__((target("avx2,bmi2,popcnt"))), apply_to = function)
#else
#pragma GCC push_options
#pragma GCC target("avx2,bmi2,popcnt")
#endif
#include <immintrin.h>

static inline size_t cell_entry(const struct ring_cell *cell, int16_t key) {
    const __m256i thresholds = _mm256_load_si256((const __m256i *)(const void *)cell->thresholds);
    const __m256i below = _mm256_cmpgt_epi16(_mm256_set1_epi16(key), thresholds);
    /* Each threshold below the key sets two bits. */
    return (size_t)__builtin_popcountll((unsigned)_mm256_movemask_epi8(below));
}

#define KERNEL kernel_avx2
#define KERNEL_NAME "avx2"
#define VECTOR_BYTES 32
#define HASH_KEYS key_hashes_avx2
#include "ring/kernel_body.h"
#ifdef __clang__
#pragma clang attribute pop
#else
#pragma GCC pop_options
#endif
#endif
