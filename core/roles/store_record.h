/* core/roles/store_record.h - keeps the markers of a node's stores (store_marker.h) in its record,
 * or in the links alone if the application's metadata leaves no space. Gossip thread only. */
#ifndef CORE_ROLES_STORE_RECORD_H
#define CORE_ROLES_STORE_RECORD_H

#include "core/events/subscriptions.h"
#include "core/roles/store_link_types.h"

struct record_fields;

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

/* Returns false once the node has left, or has lost its name. */
bool store_record_may_change(const struct henge_node *node);
/* Updates the record from the links, of which there must be one. */
enum henge_status store_record_publish(struct henge_node *node, uint64_t now_ns);
/* Changes the marker and henge.arrived in one update of the record. An empty marker is removed. */
enum henge_status store_record_announce(struct henge_node *node, struct store_link *link,
                                        const char *marker, uint64_t now_ns);
/* Removes all markers from the fields, which gives their space to the application's metadata. */
void store_record_unlist(struct henge_node *node, struct record_fields *fields);
/* Copies the markers that the record lacks. */
void store_record_unlisted(const struct henge_node *node, struct store_unlisted *unlisted_out);

#endif
