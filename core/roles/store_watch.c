/* core/roles/store_watch.c - see store_watch.h. */
#include "core/roles/store_watch.h"
#include "base/mutant.h"
#include "core/roles/store_record.h"
#include "core/runtime/runtime_internal.h"

/* henge_transfers_poll asks to be called at least once a second. */
#define SAMPLE_NS NS_PER_S
enum { STALL_SAMPLES = 5 };

/* A late sample counts as one, because a pause of the whole process is no fault of the store. */
static void sample(struct henge_node *node, struct store_link *link, uint64_t now_ns) {
    const bool has_polled =
        atomic_exchange_explicit(&link->has_polled, false, memory_order_relaxed);
    link->watch.sample_ns = now_ns + SAMPLE_NS;
    link->watch.silent_samples = has_polled ? 0 : link->watch.silent_samples + 1;
    const bool is_stalled =
        link->watch.silent_samples > STALL_SAMPLES && !MUTANT(STALLED_STORE_COUNTS);
    if (is_stalled == link->watch.is_stalled || !store_record_may_change(node)) {
        return;
    }
    link->watch.is_stalled = is_stalled;
    if (store_record_publish(node, now_ns) != HENGE_OK) {
        link->watch.is_stalled = !is_stalled; /* the next sample tries again */
    }
}

uint64_t store_watch_step(struct henge_node *node, uint64_t now_ns) {
    uint64_t due_ns = TIME_NEVER;
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        if (now_ns >= link->watch.sample_ns) {
            node->gossip->now_ns = now_ns;
            sample(node, link, now_ns);
        }
        due_ns = time_earlier(due_ns, link->watch.sample_ns);
    }
    return due_ns;
}
