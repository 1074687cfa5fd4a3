/* membership/rules/token_bucket.h - a rate limiter with bursts, whose state is a single timestamp.
 *
 * This is the generic cell rate algorithm (ITU-T I.371). Each token advances the time at which the
 * bucket is full again by one interval. A token may be taken while that time is at most one burst
 * ahead. */
#ifndef MEMBERSHIP_RULES_TOKEN_BUCKET_H
#define MEMBERSHIP_RULES_TOKEN_BUCKET_H

#include "base/clock.h"
#include "base/mutant.h"

struct token_bucket {
    uint64_t interval_ns;
    uint64_t burst_ns;
    uint64_t full_ns; /* when the bucket is full again */
};

static inline struct token_bucket token_bucket_of(uint32_t per_s, uint32_t burst) {
    uint64_t interval = NS_PER_S / (per_s == 0 ? 1 : per_s);
    return (struct token_bucket){.interval_ns = interval,
                                 .burst_ns = interval * (burst == 0 ? 1 : burst)};
}

/* Tokens that have already been taken still count, up to a whole burst. */
static inline void token_bucket_change(struct token_bucket *bucket, uint32_t per_s, uint32_t burst,
                                       uint64_t now_ns) {
    const uint64_t full_ns = bucket->full_ns;
    *bucket = token_bucket_of(per_s, burst);
    bucket->full_ns = time_earlier(full_ns, now_ns + bucket->burst_ns);
}

/* When the next token may be taken. */
static inline uint64_t token_bucket_ready(const struct token_bucket *bucket) {
    uint64_t filled = bucket->full_ns + bucket->interval_ns;
    return filled > bucket->burst_ns ? filled - bucket->burst_ns : 0;
}

static inline bool token_bucket_has(const struct token_bucket *bucket, uint64_t now_ns) {
    return token_bucket_ready(bucket) <= now_ns || MUTANT(BUCKET_WITHOUT_BOTTOM);
}

static inline bool token_bucket_is_half_full(const struct token_bucket *bucket, uint64_t now_ns) {
    return bucket->full_ns <= now_ns + bucket->burst_ns / 2;
}

static inline bool token_bucket_take(struct token_bucket *bucket, uint64_t now_ns) {
    if (!token_bucket_has(bucket, now_ns)) {
        return false;
    }
    uint64_t from = bucket->full_ns > now_ns ? bucket->full_ns : now_ns;
    bucket->full_ns = from + bucket->interval_ns;
    return true;
}

#endif
