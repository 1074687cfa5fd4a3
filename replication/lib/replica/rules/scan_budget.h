/* scan_budget.h - limits the bytes per second that the scans of a member's clients read.
 *
 * A step of a scan needs a part from every shard of a primary, so the budget belongs to the member
 * that was asked, and a step is admitted as a whole. Its size is charged afterwards. The debt is
 * kept in bytes, so that a new rate applies to it. Any thread may call these functions, and the
 * atomics order nothing else. */
#ifndef REPLICATION_LIB_REPLICA_RULES_SCAN_BUDGET_H
#define REPLICATION_LIB_REPLICA_RULES_SCAN_BUDGET_H

#include "base/clock.h"
#include "base/min_max.h"
#include <stdatomic.h>

/* Unused budget accumulates for up to this long, which absorbs the pauses between pages. */
#define SCAN_BURST_NS (50 * NS_PER_MS)

/* A zeroed struct has no debt. */
struct scan_budget {
    _Atomic int64_t debt_bytes;
    _Atomic uint64_t paid_ns;
};

static inline void scan_budget_charge(struct scan_budget *budget, uint64_t bytes) {
    atomic_fetch_add_explicit(&budget->debt_bytes, (int64_t)bytes, memory_order_relaxed);
}

/* Pays for the time since the last call. Returns how long the next step has to wait. */
static inline uint64_t scan_budget_wait_ns(struct scan_budget *budget, uint64_t now_ns,
                                           uint64_t bytes_per_s) {
    const double bytes_per_ns = (double)min_of(bytes_per_s, UINT64_C(1) << 40) / NS_PER_S;
    uint64_t paid_ns = atomic_load_explicit(&budget->paid_ns, memory_order_relaxed);
    double payment = now_ns > paid_ns ? bytes_per_ns * (double)(now_ns - paid_ns) : 0;
    /* Only one thread pays for each interval, and none for less than a byte. */
    if (payment < 1 ||
        !atomic_compare_exchange_strong_explicit(&budget->paid_ns, &paid_ns, now_ns,
                                                 memory_order_relaxed, memory_order_relaxed)) {
        payment = 0;
    }
    const double lowest = -bytes_per_ns * SCAN_BURST_NS;
    const int64_t before = atomic_load_explicit(&budget->debt_bytes, memory_order_relaxed);
    const double left = (double)before - payment;
    const int64_t after = (int64_t)(left > lowest ? left : lowest);
    atomic_fetch_add_explicit(&budget->debt_bytes, after - before, memory_order_relaxed);
    return after > 0 ? (uint64_t)((double)after / bytes_per_ns) + 1 : 0;
}

#endif
