/* replication/tests/oracle/data/managed/key_set.h - a set of the oracle's keys. All zeros is the
 * empty set. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_KEY_SET_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_KEY_SET_H

#include "tests/oracle/data/world.h"

struct key_set {
    uint32_t count;
    uint64_t words[KEYS_MAX / 64];
};

static inline bool key_set_has(const struct key_set *set, uint32_t key) {
    return (set->words[key / 64] >> key % 64 & 1) != 0;
}

static inline void key_set_add(struct key_set *set, uint32_t key) {
    set->count += !key_set_has(set, key);
    set->words[key / 64] |= UINT64_C(1) << key % 64;
}

static inline void key_set_remove(struct key_set *set, uint32_t key) {
    set->count -= key_set_has(set, key);
    set->words[key / 64] &= ~(UINT64_C(1) << key % 64);
}

/* Returns the first key from `key` on that is in the set, or KEYS_MAX. */
static inline uint32_t key_set_next(const struct key_set *set, uint32_t key) {
    for (; key < KEYS_MAX && set->count > 0; key = key / 64 * 64 + 64) {
        const uint64_t rest = set->words[key / 64] >> key % 64;
        if (rest != 0) {
            return key + (uint32_t)__builtin_ctzll(rest);
        }
    }
    return KEYS_MAX;
}

#define KEY_SET_FOR_EACH(key, set)                                                                 \
    for (uint32_t key = key_set_next(set, 0); key < KEYS_MAX; key = key_set_next(set, key + 1))

#endif
