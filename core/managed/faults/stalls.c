/* core/managed/faults/stalls.c - notices threads, syncs and views of this node that make no
 * progress. */
#include "core/managed/faults/observations.h"

#define PUNCTUAL_NS (2 * TOPOLOGY_POLL_NS + FAULT_SAMPLE_NS)
enum { PUNCTUAL_POLLS_MIN = 3 };
#define SLOW_DISK_HOLD_NS (30 * NS_PER_S)

bool has_stalled(struct henge_node *node, uint64_t since_ns, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    since_ns = time_later(since_ns, detector->resumed_ns);
    const uint64_t due_ns = since_ns + node->env.evidence.stall_ns;
    if (now_ns < due_ns && now_ns + TOPOLOGY_POLL_NS > due_ns) {
        detector->due_ns = now_ns + FAULT_SAMPLE_NS;
    }
    return now_ns >= due_ns;
}

/* Returns the cause of an overdue sync. A thread that has made progress since the sync began is not
 * blocked in it. If that thread has stopped as well, it may just have missed the completion,
 * unless it has stopped while saving the topology. */
static uint32_t overdue_sync_fault(const struct henge_watchdog *watchdog, uint64_t now_ns) {
    const bool is_asynchronous =
        (uint32_t)watchdog->seen_progress !=
        atomic_load_explicit(&watchdog->sync_progress, memory_order_relaxed);
    const bool has_stopped = watchdog->seen_progress % 2 != 0 &&
                             now_ns >= watchdog->seen_ns + watchdog->evidence->stall_ns / 2;
    const bool is_saving = counter_get(&watchdog->evidence->own.sync_ns) != 0;
    return is_asynchronous && has_stopped && !is_saving ? FAULT_STALLED : FAULT_DISK_HUNG;
}

static uint32_t watchdog_faults(struct henge_node *node, struct henge_watchdog *watchdog,
                                uint64_t now_ns) {
    const uint64_t progress = counter_get(&watchdog->progress);
    const uint64_t sync_ns = counter_get(&watchdog->sync_ns);
    const uint64_t slow_ns = counter_get(&watchdog->slow_ns);
    if (progress != watchdog->seen_progress) {
        watchdog->seen_progress = progress;
        watchdog->seen_ns = now_ns;
    }
    const bool is_overdue = sync_ns != 0 && has_stalled(node, sync_ns, now_ns);
    return (progress % 2 != 0 && has_stalled(node, watchdog->seen_ns, now_ns) ? FAULT_STALLED
                                                                              : 0u) |
           (is_overdue ? overdue_sync_fault(watchdog, now_ns) : 0u) |
           (slow_ns != 0 && now_ns < slow_ns + SLOW_DISK_HOLD_NS ? FAULT_DISK_SLOW : 0u);
}

/* An application may poll rarely by design. Unless it has a watchdog, a late poll therefore counts
 * as a fault only after a series of timely polls. */
static uint32_t topology_faults(struct henge_node *node, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    struct henge_watchdog *own = &node->env.evidence.own;
    const uint64_t seen_ns = own->seen_ns;
    const uint32_t faults = watchdog_faults(node, own, now_ns);
    if (own->seen_ns != seen_ns) {
        detector->punctual_polls =
            now_ns - seen_ns <= PUNCTUAL_NS ? detector->punctual_polls + 1 : 0;
    }
    const bool is_punctual = detector->punctual_polls >= PUNCTUAL_POLLS_MIN ||
                             evidence_watchdogs(&node->env.evidence) != NULL;
    return is_punctual ? faults : faults & ~(uint32_t)FAULT_STALLED;
}

static bool is_view_pinned(struct henge_node *node, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    const struct gossip_node *gossip = node->gossip;
    const uint64_t epoch = view_set_current(&gossip->views)->primaries.epoch;
    const uint64_t oldest =
        gossip->views.retired_count > 0 ? gossip->views.retired[0]->primaries.epoch : epoch;
    if (oldest == epoch || oldest != detector->oldest_epoch || detector->oldest_ns == 0) {
        detector->oldest_epoch = oldest;
        detector->oldest_ns = oldest < epoch ? now_ns : 0;
    }
    return oldest < epoch && has_stalled(node, detector->oldest_ns, now_ns);
}

uint32_t stalls_sample(struct henge_node *node, uint64_t now_ns) {
    uint32_t faults = topology_faults(node, now_ns);
    for (struct henge_watchdog *watchdog = evidence_watchdogs(&node->env.evidence);
         watchdog != NULL; watchdog = watchdog->next) {
        faults |= watchdog_faults(node, watchdog, now_ns);
    }
    return faults | (is_view_pinned(node, now_ns) ? FAULT_VIEW_PINNED : 0u);
}
