/* clocks.h - the time that decides expiry. Each shard compares its wall clock with those of a few
 * co-owners, and rules/clock_judge.h decides what their answers mean.
 *
 *     request  a BARRIER with REQUEST_WANTS_TIME
 *     answer   u64 the wall clock in milliseconds
 *              u64 the time by the ruling, or 0 without one
 *
 * A member whose engine does not allow expiry only answers. Only the shard's thread may call these
 * functions, during a poll. */
#ifndef REPLICATION_LIB_REPLICA_REQUESTS_CLOCKS_H
#define REPLICATION_LIB_REPLICA_REQUESTS_CLOCKS_H

#include "replication/lib/replica/state/state.h"

void clocks_init(struct henge_shard *shard);
/* Call this when the epoch changes. */
void clocks_end_epoch(struct henge_shard *shard);
/* Answers a request with REQUEST_WANTS_TIME. */
void clocks_receive(struct henge_shard *shard, uint64_t id);

/* Unlike shard_steady_ns, this follows every correction. If it is unknown, a round begins soon. */
struct judged_time shard_time(struct henge_shard *shard);
/* The best estimate, which must not decide that a key has expired. */
static inline uint64_t shard_wall_ms(struct henge_shard *shard) {
    return shard_time(shard).earliest_ms;
}

#endif
