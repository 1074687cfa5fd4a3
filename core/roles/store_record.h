/* core/roles/store_record.h - keeps the markers of a node's stores (store_marker.h) in its record.
 * Their space is reserved (metadata_space.h), so they always fit. Gossip thread only. */
#ifndef CORE_ROLES_STORE_RECORD_H
#define CORE_ROLES_STORE_RECORD_H

#include "core/events/subscriptions.h"
#include "core/roles/store_link_types.h"

/* Relaxed: the signal of the descriptor and the store to recorded_view both release it. */
static inline void store_link_wake(struct store_link *link) {
    atomic_store_explicit(&link->has_input, true, memory_order_relaxed);
    subscription_signal(link->events);
}

/* Raises one of the link's alarms. */
static inline void store_link_alarm(struct store_link *link, _Atomic uint32_t *alarm) {
    atomic_fetch_add_explicit(alarm, 1, memory_order_relaxed);
    store_link_wake(link);
}

/* Reserves the space for a link's marker, or returns HENGE_FULL and says how much is missing. */
enum henge_status store_record_reserve(struct henge_node *node, uint32_t index,
                                       struct henge_condition_state *refusal_out);
/* Returns false once the node has left, or has lost its name. */
bool store_record_may_change(const struct henge_node *node);
/* Updates the record from the links, of which there must be one. */
enum henge_status store_record_publish(struct henge_node *node, uint64_t now_ns);
/* Changes the marker and henge.arrived in one update of the record. An empty marker is removed. */
enum henge_status store_record_announce(struct henge_node *node, struct store_link *link,
                                        const char *marker, uint64_t now_ns);

#endif
