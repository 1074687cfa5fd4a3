/* bench/scale/wakeups.c - see wakeups.h. */
#include "bench/scale/wakeups.h"
#include "core/runtime/runtime_internal.h"
#include "core/runtime/subscriptions.h"

bool wakeups_has_events(const struct henge_node *node) {
    const struct subscriptions *subscriptions = node->subscriptions;
    return subscriptions->count > 0 &&
           atomic_load_explicit(&subscriptions->all[0]->is_signalled, memory_order_relaxed) != 0;
}
