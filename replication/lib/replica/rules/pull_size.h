/* pull_size.h - sizes the requests with which a copy pulls records.
 *
 * A request names keys, and the source answers for as many as fit in a page. Too few keys waste a
 * round trip, and too many have to be sent again. The size of the values is not known in advance,
 * so it is estimated from the previous answer. A zeroed struct has seen none. */
#ifndef REPLICATION_LIB_REPLICA_RULES_PULL_SIZE_H
#define REPLICATION_LIB_REPLICA_RULES_PULL_SIZE_H

#include "base/min_max.h"
#include <stdint.h>

enum { PULL_KEYS_BYTES_MIN = 256, PULL_SLACK_BYTES = 4 << 10 };

struct pull_size {
    uint64_t keys_bytes;   /* that the previous answer covered */
    uint64_t answer_bytes; /* at least keys_bytes */
    bool was_full;         /* it covered only some of the requested keys */
};

static inline struct pull_size pull_size_of(uint64_t requested_bytes, uint64_t covered_bytes,
                                            uint64_t answer_bytes) {
    return (struct pull_size){.keys_bytes = covered_bytes,
                              .answer_bytes = max_of(answer_bytes, covered_bytes),
                              .was_full = covered_bytes < requested_bytes};
}

/* Returns the bytes of keys to request, which is a little more than is expected to fit. */
static inline uint64_t pull_keys_bytes(struct pull_size size, uint64_t page_bytes) {
    if (size.keys_bytes == 0) {
        return page_bytes / 4;
    }
    /* The source may have a lower limit than page_bytes. */
    const uint64_t fitting =
        size.was_full ? size.keys_bytes : size.keys_bytes * page_bytes / size.answer_bytes;
    return max_of(fitting + fitting / 4, PULL_KEYS_BYTES_MIN);
}

/* Returns a limit for the answer to these keys. The pacer reserves that much for a round trip, so
 * a tight limit lets more pulls be in flight. */
static inline uint64_t pull_answer_bytes(struct pull_size size, uint64_t keys_bytes) {
    if (size.keys_bytes == 0 || size.was_full) {
        return UINT64_MAX;
    }
    const uint64_t expected = keys_bytes * size.answer_bytes / size.keys_bytes;
    return expected + expected / 4 + PULL_SLACK_BYTES;
}

#endif
