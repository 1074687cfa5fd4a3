/* replication/lib/topology/coordinator/watches/backoff.h - a delay that doubles each time a fault
 * recurs.
 *
 * Each recurrence is a strike, and strikes are forgotten one by one as time passes without another.
 * That is computed on use, so a backoff needs no timer. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_WATCHES_BACKOFF_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_WATCHES_BACKOFF_H

#include "base/clock.h"

struct backoff_policy {
    uint32_t free_strikes; /* that cause no delay */
    uint32_t first_s;      /* the delay after the next one */
    uint32_t doublings_max;
    uint32_t memory_s; /* after which one strike is forgotten */
};

struct backoff {
    const struct backoff_policy *policy;
    uint64_t since_ns; /* when `strikes` was last set */
    uint32_t strikes;
};

/* Returns the strikes that still count at that time. */
static inline uint32_t backoff_strikes(const struct backoff *backoff, uint64_t at_ns) {
    const uint64_t elapsed_ns = at_ns > backoff->since_ns ? at_ns - backoff->since_ns : 0;
    const uint64_t forgotten = elapsed_ns / (backoff->policy->memory_s * NS_PER_S);
    return forgotten < backoff->strikes ? backoff->strikes - (uint32_t)forgotten : 0;
}

/* Restarts the time until the next strike is forgotten. Call it while the fault persists. */
static inline void backoff_hold(struct backoff *backoff, uint64_t now_ns) {
    backoff->strikes = backoff_strikes(backoff, now_ns);
    backoff->since_ns = now_ns;
}

static inline void backoff_strike(struct backoff *backoff, uint64_t now_ns) {
    const struct backoff_policy *policy = backoff->policy;
    backoff_hold(backoff, now_ns);
    backoff->strikes += backoff->strikes <= policy->free_strikes + policy->doublings_max;
}

/* Returns when the delay ends if it begins at `from_ns`, or 0 if there is none. */
static inline uint64_t backoff_end_ns(const struct backoff *backoff, uint64_t from_ns) {
    const struct backoff_policy *policy = backoff->policy;
    const uint32_t strikes = backoff_strikes(backoff, from_ns);
    return strikes > policy->free_strikes
               ? from_ns + (policy->first_s * NS_PER_S << (strikes - policy->free_strikes - 1))
               : 0;
}

#endif
