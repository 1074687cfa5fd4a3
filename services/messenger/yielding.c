/* services/messenger/yielding.c - see yielding.h. */
#include "core/threads/priority.h"
#include "services/messenger/messenger_internal.h"
#include "services/messenger/yielding.h"
#include <sched.h>

enum {
    HAS_BLOCKED_NS = 5000, /* a wait that finds events ready takes about 1 us */
    YIELD_AFTER_BYTES = 2 * RECORD_FULL_BYTES
};

SLOW_PATH void yield_if_needed(struct henge_messenger *messenger, uint64_t now_ns) {
    messenger->yielding.busy_bytes = 0;
    if (!messenger_io_is_idle(messenger->node) &&
        time_slice_check(&messenger->yielding.checked_ns, now_ns) &&
        messenger_io_should_yield(messenger->node)) {
        (void)sched_yield();
    }
}

void yield_and_wait(struct henge_messenger *messenger, uint64_t now_ns, uint64_t timeout_ns) {
    yield_if_needed(messenger, now_ns);
    const uint64_t begin_ns = timeout_ns > 0 ? clock_monotonic_ns() : now_ns;
    (void)transport_poll(messenger->transport, now_ns, timeout_ns);
    const uint64_t woken_ns = transport_now(messenger->transport);
    /* Blocking has already given other threads the CPU, so the next check can skip its system
     * call. */
    if (woken_ns > begin_ns + HAS_BLOCKED_NS) {
        messenger->yielding.checked_ns = woken_ns;
    }
}

void yield_after_record(struct henge_messenger *messenger, uint32_t bytes) {
    messenger->yielding.busy_bytes += bytes;
    if (messenger->yielding.busy_bytes >= YIELD_AFTER_BYTES && !messenger->shares_transport) {
        yield_if_needed(messenger, clock_monotonic_ns());
    }
}
