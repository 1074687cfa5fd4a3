/* The index of garbage: its listed keys, its ranges, and its limit. */
#include "replication/lib/replica/rules/garbage_index.h"
#include "replication/tests/unit/replica/rules/versions.h"
#include <criterion/criterion.h>

enum { KEYS = 2 * GARBAGE_RANGES };

static struct blocks blocks;
static struct garbage_index garbage;

static void begin(void) {
    blocks_init(&blocks, NULL, 16 << 20);
    garbage_index_init(&garbage, &blocks);
}

static void end(void) {
    garbage_index_free(&garbage);
    blocks_deinit(&blocks);
    cr_expect_eq(blocks_held(&blocks), 0);
}

TestSuite(garbage_index, .init = begin, .fini = end);

/* Pairs of keys share a hash, which is the first of a range. */
static uint64_t hash_of(uint32_t key) {
    return (uint64_t)(key / 2) << (64 - GARBAGE_RANGE_BITS);
}

static void add(uint32_t key, uint64_t step, uint64_t due_s, uint64_t now_s) {
    const struct henge_record record = {.hash = hash_of(key),
                                        .version = version_at(step),
                                        .key = &key,
                                        .key_bytes = sizeof(key),
                                        .is_deleted = key % 2 == 1};
    garbage_index_add(&garbage, &record, due_s * NS_PER_S, now_s * NS_PER_S);
}

/* Returns the key, or -1. */
static int64_t take(uint64_t now_s) {
    struct garbage_key *taken = garbage_index_take_key(&garbage, now_s * NS_PER_S);
    uint32_t key;
    if (taken == NULL) {
        return -1;
    }
    memcpy(&key, taken->key, sizeof(key));
    garbage_index_return_key(&garbage, taken, TIME_NEVER);
    return key;
}

Test(garbage_index, only_the_newest_version_of_a_key_is_due) {
    add(0, 2, 10, 0);
    add(0, 1, 5, 0);
    add(1, 1, 5, 0);
    add(1, 2, 20, 0);
    add(2, 1, 30, 0);
    add(2, 2, 15, 0);
    cr_expect_eq(take(9), -1);
    cr_expect_eq(take(60), 0);
    cr_expect_eq(take(15), 2);
    cr_expect_eq(take(19), -1);
    cr_expect_eq(take(60), 1);
    cr_expect_eq(take(60), -1);
    cr_expect_eq(garbage.ranges_due_ns, TIME_NEVER);
}

Test(garbage_index, a_key_that_is_written_while_it_is_taken_is_listed_once) {
    add(0, 1, 5, 0);
    struct garbage_key *taken = garbage_index_take_key(&garbage, 5 * NS_PER_S);
    add(0, 2, 20, 5);
    garbage_index_return_key(&garbage, taken, 6 * NS_PER_S);
    cr_expect_eq(take(19), -1);
    cr_expect_eq(take(20), 0);
    cr_expect_eq(take(60), -1);
}

/* A repair can copy a tombstone back to an owner that has just removed it. */
Test(garbage_index, a_record_that_returns_while_it_is_taken_is_due_again) {
    add(1, 1, 5, 0);
    struct garbage_key *taken = garbage_index_take_key(&garbage, 5 * NS_PER_S);
    add(1, 1, 7, 6);
    garbage_index_return_key(&garbage, taken, TIME_NEVER);
    cr_expect_eq(take(6), -1);
    cr_expect_eq(take(7), 1);
    cr_expect_eq(take(60), -1);
}

Test(garbage_index, hastening_affects_only_tombstones) {
    add(0, 1, 10, 0);
    add(1, 1, 3600, 0);
    garbage_index_hasten(&garbage);
    cr_expect_eq(take(1), 1);
    cr_expect_eq(take(9), -1);
    cr_expect_eq(take(10), 0);
}

Test(garbage_index, long_lifetimes_leave_capacity_for_short_ones) {
    garbage.bytes_max = 10000;
    for (uint32_t key = 1; key < KEYS; key++) {
        add(key, 1, 86400, 0);
    }
    add(0, 1, 60, 0);
    cr_expect_eq(take(60), 0);
}

Test(garbage_index, every_key_is_found_when_it_is_due_whatever_the_limit) {
    uint64_t due_s[KEYS] = {0}, first, last;
    unsigned short seed[3] = {1, 2, 3};
    garbage.bytes_max = 20000;
    for (uint64_t now_s = 1; now_s < 200; now_s++) {
        for (uint32_t i = 0; now_s < 100 && i < 100; i++) {
            const uint32_t key = (uint32_t)nrand48(seed) % KEYS;
            due_s[key] = now_s + 1 + (uint64_t)nrand48(seed) % 60;
            add(key, now_s * 100 + i, due_s[key], now_s);
            cr_assert_leq(garbage.bytes, garbage.bytes_max);
        }
        for (int64_t key; (key = take(now_s)) >= 0;) {
            cr_assert_leq(due_s[key], now_s);
            due_s[key] = 0;
        }
        while (garbage_index_take_range(&garbage, now_s * NS_PER_S, &first, &last)) {
            for (uint32_t key = 0; key < KEYS; key++) {
                if (hash_of(key) >= first && hash_of(key) <= last && due_s[key] > now_s) {
                    garbage_index_mark(&garbage, hash_of(key), hash_of(key), due_s[key] * NS_PER_S);
                } else if (hash_of(key) >= first && hash_of(key) <= last) {
                    due_s[key] = 0;
                }
            }
        }
        for (uint32_t key = 0; key < KEYS; key++) {
            if (due_s[key] != 0 && due_s[key] <= now_s) {
                cr_assert_fail("key %u was missed", key);
            }
        }
    }
}
