/* ring/kernel.c - the scalar lookup kernel, and kernel selection.
 *
 * Each new ring gets the fastest kernel that the processor supports. */
#include "ring/ring_internal.h"
#include <string.h>

/* Branchless, because the position of the key among the thresholds is unpredictable. */
static inline size_t cell_entry(const struct ring_cell *cell, int16_t key) {
    unsigned below = 0;
    for (unsigned i = 0; i < CELL_THRESHOLDS; i++) {
        below += (cell->thresholds[i] < key) * (unsigned)sizeof(cell->thresholds[0]);
    }
    return below;
}

#define KERNEL kernel_plain
#define KERNEL_NAME "plain"
#define VECTOR_BYTES 16
#define HASH_KEYS key_hashes
#include "ring/kernel_body.h"

/* Fastest first. The last one runs everywhere. */
#ifdef __x86_64__
static const struct ring_kernel *const kernels[] = {&kernel_avx2, &kernel_sse2, &kernel_plain};
#elif defined(__aarch64__)
static const struct ring_kernel *const kernels[] = {&kernel_neon, &kernel_plain};
#else
static const struct ring_kernel *const kernels[] = {&kernel_plain};
#endif

enum { KERNELS_COUNT = sizeof(kernels) / sizeof(kernels[0]) };

static bool is_supported(const struct ring_kernel *kernel) {
#ifdef __x86_64__
    return kernel != &kernel_avx2 ||
           (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi2"));
#else
    return kernel != NULL;
#endif
}

const struct ring_kernel *ring_kernel_best(void) {
    for (size_t i = 0; i + 1 < KERNELS_COUNT; i++) {
        if (is_supported(kernels[i])) {
            return kernels[i];
        }
    }
    return kernels[KERNELS_COUNT - 1];
}

const struct ring_kernel *ring_kernel_of_name(const char *name) {
    for (size_t i = 0; i < KERNELS_COUNT; i++) {
        if (strcmp(kernels[i]->name, name) == 0 && is_supported(kernels[i])) {
            return kernels[i];
        }
    }
    return NULL;
}
