/* replication/bench/store/wakeups.c - see wakeups.h. */
#include "replication/bench/store/wakeups.h"
#include "core/runtime/runtime_internal.h"
#include "core/events/subscriptions.h"

bool wakeups_has_events(const struct henge_node *node) {
    const struct subscriptions *subscriptions = node->subscriptions;
    return subscriptions->count > 0 &&
           atomic_load_explicit(&subscriptions->all[0]->is_signalled, memory_order_relaxed) != 0;
}

bool wakeups_is_ready(const struct henge_node *node) {
    const struct live_status *status = &node->live_status;
    return atomic_load_explicit(&status->run_epoch, memory_order_relaxed) != 0 &&
           atomic_load_explicit(&status->ready_epoch, memory_order_relaxed) >=
               counter_get(&node->gossip->counters.topology_epoch);
}
