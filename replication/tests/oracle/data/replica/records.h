/* replication/tests/oracle/data/replica/records.h - the bytes that henge sees of the oracle's keys
 * and values, which are numbers everywhere else. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_RECORDS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_RECORDS_H

#include "henge/storage.h"

struct key_bytes {
    uint64_t seed, key;
};

/* Sets the hashes of the first model.keys keys. */
void records_init(void);
/* Checks that this is one of the keys, and returns it. */
uint32_t key_decode(const void *bytes, size_t size);
/* Returns the keys whose hashes are in [first, last], in order of hash and key. */
const uint32_t *keys_in(uint64_t first, uint64_t last, uint32_t *count_out);
/* Writes the keys that an engine's scan visits, and returns their number. `range` is NULL unless it
 * is that of a group. Otherwise the keys of a hash are not in key order. */
uint32_t keys_scanned(uint64_t first, uint64_t last, const struct henge_group_range *range,
                      uint32_t *keys_out);

size_t value_size(uint32_t value);
/* Returns value_size bytes, which are valid until the next call. */
const void *value_encode(uint32_t value);
/* Checks that this is a value of the key, and returns it, or 0 if `bytes` is NULL. */
uint32_t value_decode(uint32_t key, const void *bytes, size_t size);

#endif
