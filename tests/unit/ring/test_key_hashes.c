/* tests/unit/ring/test_key_hashes.c - every kernel hashes a group of keys as the xxHash library
 * hashes each of them, and reads nothing outside a key or outside the group. */
#include "base/hash.h"
#include "base/random.h"
#include "ring/ring_internal.h"
#include <criterion/criterion.h>
#include <sys/mman.h>
#include <unistd.h>

enum { KEY_BYTES_MAX = 1100 /* beyond all of XXH3's cases */ };

static struct random draws;
static size_t page_bytes;
static uint8_t *key_page, *group_page;

/* Returns a page between two that cannot be read. */
static uint8_t *guarded_page(void) {
    uint8_t *pages = mmap(NULL, 3 * page_bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    cr_assert(pages != MAP_FAILED);
    cr_assert_eq(mprotect(pages + page_bytes, page_bytes, PROT_READ | PROT_WRITE), 0);
    return pages + page_bytes;
}

static void begin(void) {
    draws = random_of_seed(1);
    page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    key_page = guarded_page();
    group_page = guarded_page();
    for (size_t i = 0; i < page_bytes; i++) {
        key_page[i] = (uint8_t)random_u64(&draws);
    }
}

TestSuite(key_hashes, .init = begin);

/* A key is at the start of the page, at its end, or anywhere. */
static struct henge_key draw_key(size_t size) {
    const size_t offsets[] = {0, page_bytes - size, random_below(&draws, page_bytes - size)};
    return (struct henge_key){size > 0 ? key_page + offsets[random_below(&draws, 3)] : NULL, size};
}

static struct henge_key *draw_group(size_t count, size_t bytes_min, size_t bytes_max) {
    struct henge_key *keys = (struct henge_key *)(void *)(group_page + page_bytes) - count;
    for (size_t i = 0; i < count; i++) {
        keys[i] = draw_key(bytes_min + random_below(&draws, bytes_max - bytes_min + 1));
    }
    return keys;
}

static void check_group(const struct henge_key *keys, size_t count) {
    static const char *const names[] = {"plain", "sse2", "avx2", "neon"};
    for (size_t k = 0; k < sizeof(names) / sizeof(*names); k++) {
        const struct ring_kernel *kernel = ring_kernel_of_name(names[k]);
        uint64_t hashes[GROUP_HASHES + 1] = {0};
        if (kernel == NULL) {
            continue;
        }
        kernel->hash_keys(keys, count, hashes);
        for (size_t i = 0; i <= count; i++) {
            if (hashes[i] != (i < count ? hash64(keys[i].bytes, keys[i].size) : 0)) {
                cr_assert_fail("%s: key %zu of %zu", names[k], i, count);
            }
        }
    }
}

Test(key_hashes, equal_xxhash_at_every_size) {
    for (size_t size = 0; size <= KEY_BYTES_MAX; size++) {
        for (size_t count = size <= 40 ? 1 : GROUP_HASHES - 1; count <= GROUP_HASHES; count++) {
            check_group(draw_group(count, size, size), count);
        }
    }
}

Test(key_hashes, equal_xxhash_for_any_range_of_sizes) {
    for (size_t least = 0; least <= 40; least++) {
        for (size_t most = least; most <= 300; most += most < 40 ? 1 : 37) {
            const size_t count = 1 + random_below(&draws, GROUP_HASHES);
            check_group(draw_group(count, least, most), count);
            check_group(draw_group(GROUP_HASHES, least, most), GROUP_HASHES);
        }
    }
}

Test(key_hashes, equal_xxhash_if_one_key_has_another_size) {
    for (size_t odd = 0; odd < GROUP_HASHES; odd++) {
        for (size_t size = 0; size <= 40; size++) {
            struct henge_key *keys = draw_group(GROUP_HASHES, size % 2 == 0 ? 9 : 16, 16);
            keys[odd] = draw_key(size);
            check_group(keys, GROUP_HASHES);
        }
    }
}

/* Carries between the halves of a product need words that random keys never have. */
Test(key_hashes, equal_xxhash_for_extreme_factors) {
    static const uint64_t secrets[] = {0x6782737bea4239b9, 0xaf56bc3b0996523a};
    static const uint64_t factors[] = {
        0, 1, UINT32_MAX, UINT64_C(1) << 32, UINT64_C(1) << 63, ~(uint64_t)UINT32_MAX, UINT64_MAX};
    enum { FACTORS = sizeof(factors) / sizeof(*factors) };
    for (size_t i = 0; i < (size_t)FACTORS * FACTORS; i++) {
        const uint64_t words[] = {secrets[0] ^ factors[i / FACTORS],
                                  secrets[1] ^ factors[i % FACTORS]};
        const struct henge_key key = {words, sizeof(words)};
        check_group((struct henge_key[]){key, key, key, key}, 4);
    }
}
