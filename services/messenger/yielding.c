/* services/messenger/yielding.c - keeps a busy messenger from delaying probes on its CPU. See
 * core/threads/priority.h. */
#include "core/threads/priority.h"
#include "services/messenger/messenger_internal.h"
#include <sched.h>

enum {
    HAS_BLOCKED_NS = 5000, /* a wait that finds events ready takes about 1 us */
    YIELD_AFTER_BYTES = 2 * RECORD_FULL_BYTES
};

SLOW_PATH static void yield_if_needed(struct henge_messenger *messenger, uint64_t now_ns) {
    messenger->busy_bytes = 0;
    if (time_slice_check(&messenger->slice_checked_ns, now_ns) &&
        messenger_io_should_yield(messenger->node)) {
        (void)sched_yield();
    }
}

void yield_and_wait(struct henge_messenger *messenger, uint64_t now_ns, uint64_t timeout_ns) {
    yield_if_needed(messenger, now_ns);
    const uint64_t begin_ns = clock_monotonic_ns();
    (void)transport_poll(messenger->transport, now_ns, timeout_ns);
    const uint64_t woken_ns = transport_now(messenger->transport);
    /* Blocking has already given other threads the CPU, so the next check can skip its system
     * call. */
    if (woken_ns != now_ns && woken_ns > begin_ns + HAS_BLOCKED_NS) {
        messenger->slice_checked_ns = woken_ns;
    }
}

void yield_after_record(struct henge_messenger *messenger, uint32_t bytes) {
    messenger->busy_bytes += bytes;
    if (messenger->busy_bytes >= YIELD_AFTER_BYTES && !messenger->shares_transport) {
        yield_if_needed(messenger, clock_monotonic_ns());
    }
}
