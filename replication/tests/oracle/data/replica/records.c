/* replication/tests/oracle/data/replica/records.c - see records.h. A value is its number, followed
 * by copies of one byte that depends on the number. */
#include "replication/tests/oracle/data/replica/records.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/support/operations.h"
#include <stdlib.h>
#include <string.h>

enum { FIRST_GROUPED_KEY = MANAGED_KEYS / 2, GROUPS_MAX = 4 };

static uint32_t keys_by_hash[KEYS_MAX];

/* --- Keys --- */

uint64_t real_hash(const void *bytes, size_t size) __asm__("__real_henge_ring_hash");
uint64_t grouping_hash(const void *bytes, size_t size) __asm__("__wrap_henge_ring_hash");

/* Replaces henge_ring_hash, because a custom hash would rule out a ring of tokens. Some checks need
 * a key on each member, so the first keys stay apart. Each group takes several listings, so
 * there are only a few. */
uint64_t grouping_hash(const void *bytes, size_t size) {
    struct key_bytes key = {0};
    if (shape.group_keys > 1 && size == sizeof(key)) {
        memcpy(&key, bytes, size);
    }
    if (key.seed != world.seed || key.key < FIRST_GROUPED_KEY ||
        key.key >= FIRST_GROUPED_KEY + GROUPS_MAX * shape.group_keys) {
        return real_hash(bytes, size);
    }
    key.key -= (key.key - FIRST_GROUPED_KEY) % shape.group_keys;
    return real_hash(&key, size);
}

static int compare_hashes(const void *one, const void *other) {
    const uint64_t left = world.keys[*(const uint32_t *)one].hash;
    const uint64_t right = world.keys[*(const uint32_t *)other].hash;
    return left != right ? (left > right) - (left < right) : memcmp(one, other, sizeof(uint32_t));
}

void records_init(void) {
    for (uint32_t key = 0; key < model.keys; key++) {
        world.keys[key].hash =
            grouping_hash(&(struct key_bytes){world.seed, key}, sizeof(struct key_bytes));
        keys_by_hash[key] = key;
    }
    qsort(keys_by_hash, model.keys, sizeof(keys_by_hash[0]), compare_hashes);
}

uint32_t key_decode(const void *bytes, size_t size) {
    struct key_bytes key = {.key = KEYS_MAX};
    if (size == sizeof(key)) {
        memcpy(&key, bytes, size);
    }
    require(key.seed == world.seed && key.key < model.keys ? HENGE_OK : HENGE_INVALID, "a key");
    return (uint32_t)(key.key % KEYS_MAX);
}

const uint32_t *keys_in(uint64_t first, uint64_t last, uint32_t *count_out) {
    uint32_t begin = 0;
    for (uint32_t limit = model.keys; begin < limit;) {
        const uint32_t middle = (begin + limit) / 2;
        if (world.keys[keys_by_hash[middle]].hash < first) {
            begin = middle + 1;
        } else {
            limit = middle;
        }
    }
    uint32_t end = begin;
    while (end < model.keys && world.keys[keys_by_hash[end]].hash <= last) {
        end++;
    }
    *count_out = end - begin;
    return &keys_by_hash[begin];
}

uint32_t keys_scanned(uint64_t first, uint64_t last, const struct henge_group_range *range,
                      uint32_t *keys_out) {
    uint32_t count, taken = 0;
    const uint32_t *keys = keys_in(first, last, &count);
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t key = keys[range != NULL && range->is_reverse ? count - 1 - i : i];
        const struct key_bytes bytes = {world.seed, key};
        keys_out[taken] = key;
        if (range == NULL && i > 0 && world.keys[key].hash == world.keys[keys[i - 1]].hash) {
            keys_out[taken] = keys_out[taken - 1];
            keys_out[taken - 1] = key;
        }
        taken += range == NULL || henge_group_range_has(range, &bytes, sizeof(bytes));
    }
    return taken;
}

/* --- Values --- */

static uint8_t filler_of(uint32_t value) {
    return (uint8_t)(value % 251);
}

size_t value_size(uint32_t value) {
    return value % shape.large_value_period == 0 ? shape.large_value_bytes
                                                 : shape.value_bytes + value % 19;
}

const void *value_encode(uint32_t value) {
    static uint8_t bytes[VALUE_BYTES_MAX];
    memset(bytes, filler_of(value), value_size(value));
    memcpy(bytes, &value, sizeof(value));
    return bytes;
}

static bool is_filled_with(const uint8_t *bytes, size_t size, uint8_t filler) {
    return size == 0 || (bytes[0] == filler && memcmp(bytes, bytes + 1, size - 1) == 0);
}

uint32_t value_decode(uint32_t key, const void *bytes, size_t size) {
    uint32_t value = 0;
    if (bytes == NULL) {
        return 0;
    }
    memcpy(&value, bytes, size < sizeof(value) ? size : sizeof(value));
    if (values_writer(value) == NULL || values_writer(value)->key != key ||
        size != value_size(value) ||
        !is_filled_with((const uint8_t *)bytes + sizeof(value), size - sizeof(value),
                        filler_of(value))) {
        fail(FAILURE_HISTORY, "key %u has a value that no client has written", key);
        return 0;
    }
    return value;
}
