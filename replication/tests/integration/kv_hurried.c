/* replication/tests/integration/kv_hurried.c - replication/servers/kv in a hurry: its time of day
 * passes a thousand times faster, and is the same in all processes. Under a managed topology,
 * tombstones last 2 s, and in gossip mode a range is settled after 1 s. */
#include "henge/replica.h"
#include "henge/transfers.h"
#include <stdint.h>
#include <time.h>

int __real_clock_gettime(clockid_t clock, struct timespec *time_out);
/* Visible, because the linker also finds calls of the sanitizers' shared library. */
__attribute__((visibility("default"))) int __wrap_clock_gettime(clockid_t clock,
                                                                struct timespec *time_out);

int __wrap_clock_gettime(clockid_t clock, struct timespec *time_out) {
    const int result = __real_clock_gettime(CLOCK_MONOTONIC, time_out);
    if (clock == CLOCK_REALTIME) {
        const int64_t us = time_out->tv_sec * 1000000 + time_out->tv_nsec / 1000;
        *time_out = (struct timespec){.tv_sec = us / 1000, .tv_nsec = us % 1000 * 1000000};
    }
    return result;
}

#pragma GCC visibility push(default) /* libhenge-admin calls the wrapped function too */
typeof(henge_replica_create) __real_henge_replica_create, __wrap_henge_replica_create;
typeof(henge_transfers_create) __real_henge_transfers_create, __wrap_henge_transfers_create;
#pragma GCC visibility pop

enum henge_status __wrap_henge_replica_create(struct henge_node *node,
                                              const struct henge_replica_options *options,
                                              struct henge_replica **replica_out, char *reason_out,
                                              size_t reason_bytes) {
    struct henge_replica_options changed = *options;
    changed.tombstone_age_s = 2;
    return __real_henge_replica_create(node, &changed, replica_out, reason_out, reason_bytes);
}

enum henge_status __wrap_henge_transfers_create(struct henge_node *node,
                                                const struct henge_transfers_options *options,
                                                struct henge_transfers **transfers_out) {
    struct henge_transfers_options changed = *options;
    changed.keep_ms = 1000;
    return __real_henge_transfers_create(node, &changed, transfers_out);
}
