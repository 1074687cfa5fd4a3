/* replication/bench/servers/records.h - the numbered keys of the store benchmarks, and their
 * values. */
#ifndef REPLICATION_BENCH_SERVERS_RECORDS_H
#define REPLICATION_BENCH_SERVERS_RECORDS_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { KEY_BYTES = 16, VALUE_BYTES_MAX = 16 << 20, DISTINCT_VALUES = 1 << 17 };

/* A value is a slice of these random bytes. */
struct values {
    char bytes[DISTINCT_VALUES + VALUE_BYTES_MAX];
};

/* Call it before any other use of random(), so that every process gets the same bytes. */
static inline void values_fill(struct values *values, size_t value_bytes) {
    for (size_t i = 0; i < DISTINCT_VALUES + value_bytes; i++) {
        values->bytes[i] = (char)random();
    }
}

static inline const char *value_of_number(const struct values *values, uint64_t number) {
    return &values->bytes[number * 7919 % DISTINCT_VALUES];
}

static inline void key_of_number(uint64_t number, char key_out[KEY_BYTES]) {
    static const char prefix[4] = {'k', 'e', 'y', ':'};
    memcpy(key_out, prefix, sizeof(prefix));
    for (size_t i = KEY_BYTES; i > sizeof(prefix); i--, number /= 10) {
        key_out[i - 1] = (char)('0' + number % 10);
    }
}
#endif
