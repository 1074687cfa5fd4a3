/* ring/key_hashes.c - see key_hashes.h. */
#include "ring/key_hashes.h"
#include "base/hash_inline.h"
#include <stddef.h>

enum {
    SORTED_KEYS_MIN = 8, /* with fewer, the ends of the loops are mispredicted as often */
    CLASSED_BYTES_MAX = 32,
    INLINE_BYTES_MAX = 128
};

/* A key's class has two bits, which are 32 bits apart so that one word holds those of a group.
 * Neither is set for a key of any other size. */
#define SHORT UINT64_C(0x000000001)
#define MEDIUM UINT64_C(0x100000000)
#define LONG (SHORT | MEDIUM)
#define FOUR(class) class, class, class, class
static const uint64_t class_of_size[CLASSED_BYTES_MAX + 1] = {
    FOUR(0),    FOUR(SHORT), SHORT,      FOUR(MEDIUM), FOUR(MEDIUM),
    FOUR(LONG), FOUR(LONG),  FOUR(LONG), FOUR(LONG)};
static_assert(GROUP_HASHES <= 32, "the bits suffice");

/* Hashes the keys that have a bit in `selected`. The bounds leave only one case of XXH3. */
static inline void hash_class(const struct henge_key *keys, uint32_t selected, size_t bytes_min,
                              size_t bytes_max, uint64_t *hashes_out) {
    for (; selected != 0; selected &= selected - 1) {
        const unsigned i = (unsigned)__builtin_ctz(selected);
        const size_t size = keys[i].size;
        if (size < bytes_min || size > bytes_max) {
            unreachable();
        }
        hashes_out[i] = XXH3_64bits(keys[i].bytes, size);
    }
}

static inline void hash_others(const struct henge_key *keys, uint32_t selected,
                               uint64_t *hashes_out) {
    for (; selected != 0; selected &= selected - 1) {
        const unsigned i = (unsigned)__builtin_ctz(selected);
        const struct henge_key key = keys[i];
        hashes_out[i] = key.size <= INLINE_BYTES_MAX ? XXH3_64bits(key.bytes, key.size)
                                                     : hash64(key.bytes, key.size);
    }
}

/* Either answer gives the right hashes. */
static bool seem_to_vary(const struct henge_key *keys) {
    const size_t size = keys[0].size;
    return ((keys[1].size ^ size) | (keys[2].size ^ size) | (keys[3].size ^ size)) != 0;
}

__attribute__((flatten)) void key_hashes(const struct henge_key *keys, size_t count,
                                         uint64_t *hashes_out) {
    uint32_t others = (uint32_t)((UINT64_C(1) << count) - 1);
    if (count >= SORTED_KEYS_MIN && seem_to_vary(keys)) {
        uint64_t classes = 0;
        for (size_t i = count; i-- > 0;) {
            const size_t size = keys[i].size;
            classes = 2 * classes + class_of_size[size * (size <= CLASSED_BYTES_MAX)];
        }
        const uint32_t low = (uint32_t)classes, high = (uint32_t)(classes >> 32);
        hash_class(keys, low & ~high, 4, 8, hashes_out);
        hash_class(keys, high & ~low, 9, 16, hashes_out);
        hash_class(keys, low & high, 17, CLASSED_BYTES_MAX, hashes_out);
        others &= ~(low | high);
    }
    hash_others(keys, others, hashes_out);
}
