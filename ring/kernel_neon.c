/* ring/kernel_neon.c - the lookup kernel for any ARM64 processor, which uses two compares of eight
 * thresholds. */
#include "ring/ring_internal.h"

#ifdef __aarch64__
#include <arm_neon.h>

/* NEON cannot gather a mask of the lanes, so they are added up. A threshold below the key sets both
 * of its bytes to -1. */
static inline size_t cell_entry(const struct ring_cell *cell, int16_t key) {
    const int16x8_t wanted = vdupq_n_s16(key);
    const int8x16_t low = vreinterpretq_s8_u16(vcltq_s16(vld1q_s16(&cell->thresholds[0]), wanted));
    const int8x16_t high = vreinterpretq_s8_u16(vcltq_s16(vld1q_s16(&cell->thresholds[8]), wanted));
    return vaddvq_u8(vreinterpretq_u8_s8(vnegq_s8(vaddq_s8(low, high))));
}

#define KERNEL kernel_neon
#define KERNEL_NAME "neon"
#define VECTOR_BYTES 16
#define HASH_KEYS key_hashes
#include "ring/kernel_body.h"
#endif
