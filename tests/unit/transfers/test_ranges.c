/* tests/unit/transfers/test_ranges.c - sets of hashes, compared with a bit for each hash. */
#include "base/random.h"
#include "services/transfers/ranges.h"
#include <criterion/criterion.h>

enum { CELLS = 64, SEEDS = 200, STEPS = 100 };

/* The first and the last hash of a cell. Cells 0 and 63 are at the ends of the circle. */
static uint64_t first_of(uint32_t cell) {
    return (uint64_t)cell << 58;
}
static uint64_t last_of(uint32_t cell) {
    return first_of(cell) + (UINT64_MAX >> 6);
}

static struct range random_range(struct random *random, uint64_t *bits_out) {
    const uint32_t one = (uint32_t)random_below(random, CELLS);
    const uint32_t other = (uint32_t)random_below(random, CELLS);
    const uint32_t low = one < other ? one : other;
    const uint32_t high = one < other ? other : one;
    *bits_out = UINT64_MAX << low & UINT64_MAX >> (63 - high);
    return (struct range){first_of(low), last_of(high)};
}

static void expect_equals(const struct ranges *ranges, uint64_t bits) {
    uint32_t runs = 0;
    for (uint32_t cell = 0; cell < CELLS; cell++) {
        const bool is_in = (bits >> cell & 1) != 0;
        const struct range whole = {first_of(cell), last_of(cell)};
        const struct range end = {last_of(cell), last_of(cell)};
        cr_assert_eq(ranges_have(ranges, whole), is_in);
        cr_assert_eq(ranges_have(ranges, end), is_in);
        cr_assert_eq(ranges_have_interval(ranges, whole.first - 1, whole.last), is_in);
        runs += is_in && (cell == 0 || (bits >> (cell - 1) & 1) == 0);
    }
    cr_assert_eq(ranges->count, runs, "neighbours are merged");
}

static void expect_difference(const struct ranges *a, const struct ranges *b, uint64_t bits) {
    struct range range;
    uint64_t from = 0;
    uint64_t found = 0;
    while (ranges_find_difference(a, b, from, &range)) {
        for (uint32_t cell = 0; cell < CELLS; cell++) {
            found |= (uint64_t)(first_of(cell) >= range.first && last_of(cell) <= range.last)
                     << cell;
        }
        if (range.last == UINT64_MAX) {
            break;
        }
        from = range.last + 1;
    }
    cr_assert_eq(found, bits);
}

/* One set changes at random; the other one is what the first was some steps before. */
Test(ranges, are_sets, .timeout = 60) {
    struct memory memory;
    memory_init(&memory, NULL);
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct random random = random_of_seed(seed);
        struct ranges set = {0};
        struct ranges before = {0};
        uint64_t bits = 0;
        uint64_t bits_before = 0;
        for (int i = 0; i < STEPS; i++) {
            uint64_t changed;
            const struct range range = random_range(&random, &changed);
            cr_assert_eq(ranges_overlap(&set, range), (bits & changed) != 0);
            if (random_below(&random, 2) == 0) {
                cr_assert(ranges_remove(&set, &memory, range));
                bits &= ~changed;
            } else {
                cr_assert(ranges_add(&set, &memory, range));
                bits |= changed;
            }
            struct ranges both = {0};
            struct ranges either = {0};
            struct ranges rest = {0};
            cr_assert(ranges_unite(&both, &memory, &set) &&
                      ranges_intersect(&both, &memory, &before));
            cr_assert(ranges_unite(&either, &memory, &set) &&
                      ranges_unite(&either, &memory, &before));
            cr_assert(ranges_unite(&rest, &memory, &set) &&
                      ranges_subtract(&rest, &memory, &before));
            expect_equals(&rest, bits & ~bits_before);
            ranges_clear(&rest, &memory);
            expect_equals(&set, bits);
            expect_equals(&both, bits & bits_before);
            expect_equals(&either, bits | bits_before);
            expect_difference(&set, &before, bits & ~bits_before);
            ranges_clear(&both, &memory);
            ranges_clear(&before, &memory);
            before = either;
            bits_before |= bits;
            if (random_below(&random, 4) == 0) {
                ranges_clear(&before, &memory);
                bits_before = 0;
            }
        }
        ranges_clear(&set, &memory);
        ranges_clear(&before, &memory);
    }
    cr_expect_eq(atomic_load(&memory.held_bytes[HENGE_MEMORY_CORE]), 0);
}

Test(ranges, take_stretches_of_the_circle) {
    struct memory memory;
    struct ranges set = {0};
    memory_init(&memory, NULL);
    cr_assert(ranges_add_interval(&set, &memory, UINT64_MAX - 1, 5)); /* over the highest hash */
    cr_expect_eq(set.count, 2);
    cr_expect(ranges_have_interval(&set, UINT64_MAX - 1, 5));
    cr_expect(ranges_have_interval(&set, UINT64_MAX, 0));
    cr_expect_not(ranges_have_interval(&set, 5, 6));
    cr_expect_not(ranges_have_interval(&set, UINT64_MAX - 2, 0));
    cr_expect_not(ranges_have_interval(&set, 7, 7), "that is the whole circle");
    cr_assert(ranges_add_interval(&set, &memory, 7, 7));
    cr_expect(ranges_have_interval(&set, 7, 7));
    ranges_clear(&set, &memory);
}
