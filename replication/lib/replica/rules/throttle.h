/* throttle.h - sets the share of its budgets that background work may use, from the latency of the
 * shard's operations. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_THROTTLE_H
#define REPLICATION_LIB_REPLICA_RULES_THROTTLE_H

#include "base/clock.h"

enum { LATENCY_LEVELS = 64 };

/* The latencies of reads, or those of writes. */
struct latencies {
    struct baseline {
        double tail; /* a level; negative: unknown */
        double mean_ns, per_s;
    } baseline; /* without background work */

    /* The current window. */
    uint64_t began_ns, total_ns;
    uint32_t samples, counts[LATENCY_LEVELS];
};

struct throttle {
    double share; /* of the budgets that background work may use, up to 1 */
    uint64_t sampled_ns, adjusted_ns, worked_ns, urgent_ns; /* when each last happened */
    struct latencies reads, writes;
};

void throttle_init(struct throttle *throttle);
/* Call this for each operation that is done, whether it was submitted here or forwarded. */
void throttle_note_latency(struct throttle *throttle, uint64_t now_ns, bool is_read,
                           uint64_t latency_ns);
/* Returns the part of its budgets that background work may use, which is above 0 and at most 1. */
double throttle_share(const struct throttle *throttle, uint64_t now_ns);

/* Background work is running, or waiting for its budget. */
static inline void throttle_note_work(struct throttle *throttle, uint64_t now_ns) {
    throttle->worked_ns = now_ns;
}

/* That work restores a missing copy, so it keeps a larger share. */
static inline void throttle_note_urgent(struct throttle *throttle, uint64_t now_ns) {
    throttle->urgent_ns = now_ns;
}

#endif
