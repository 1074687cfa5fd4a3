/* pressure.h - decides when tombstones cost too much to keep them for their full age.
 *
 * A tombstone is charged to a budget when it is written, and again whenever it slows a scan down.
 * Once the budget of a period is spent, all tombstones up to a minute later are collected early. So
 * at most two budgets' worth is kept, and a steady flood never leaves that mode. Times are those of
 * shard_steady_ns. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_PRESSURE_H
#define REPLICATION_LIB_REPLICA_RULES_PRESSURE_H

#include "base/clock.h"

#define PRESSURE_NS (60 * NS_PER_S)

struct pressure {
    uint64_t bytes_max, period_ns; /* tests may lower the budget at any time */
    uint64_t bytes, began_ns;
    uint64_t until_ns; /* tombstones from before this time are collected early */
};

/* Returns true if tombstones that were to be kept have become due. */
static inline bool pressure_charge(struct pressure *pressure, uint64_t now_ns, uint64_t bytes) {
    if (now_ns - pressure->began_ns >= pressure->period_ns) {
        pressure->began_ns = now_ns;
        pressure->bytes = 0;
    }
    pressure->bytes += bytes;
    if (pressure->bytes <= pressure->bytes_max) {
        return false;
    }
    const bool were_kept = now_ns >= pressure->until_ns;
    pressure->bytes = 0;
    pressure->until_ns = now_ns + PRESSURE_NS;
    return were_kept;
}

#endif
