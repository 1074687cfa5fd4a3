/* sync_limit.h - bounds the bytes that one sync covers, by what the disk has recently managed.
 *
 * Under overload, each group commit would otherwise be larger than the last, until a sync takes so
 * long that a healthy disk looks hung. The other writes wait in the queue, where they can expire at
 * no cost. Only the shard's thread may use it. */
#ifndef REPLICATION_LIB_REPLICA_RULES_SYNC_LIMIT_H
#define REPLICATION_LIB_REPLICA_RULES_SYNC_LIMIT_H

#include "base/clock.h"
#include "base/min_max.h"

enum { SYNC_BYTES_MIN = 256 << 10, SYNC_BYTES_FIRST = 4 << 20 };

struct sync_limit {
    uint64_t bytes_max;
    uint64_t applied_bytes; /* since the last sync began */
    uint64_t syncing_bytes;
};

static inline bool sync_limit_is_reached(const struct sync_limit *limit) {
    return limit->applied_bytes >= limit->bytes_max;
}

static inline void sync_limit_begin(struct sync_limit *limit) {
    limit->syncing_bytes = limit->applied_bytes;
    limit->applied_bytes = 0;
}

/* A sync also has a fixed cost, and a cache may absorb a small one. So only one that is late lowers
 * the limit, and only a large one raises it. With a `target_ns` of 0, there is no limit. */
static inline void sync_limit_end(struct sync_limit *limit, uint64_t took_ns, uint64_t target_ns) {
    const double factor = (double)target_ns / (double)max_of(took_ns, target_ns / 4 + 1);
    const uint64_t bytes = (uint64_t)(factor * (double)limit->syncing_bytes);
    limit->bytes_max = target_ns == 0
                           ? UINT64_MAX
                           : max_of(bytes, took_ns > target_ns ? SYNC_BYTES_MIN : limit->bytes_max);
}

#endif
