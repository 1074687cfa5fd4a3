/* core/roles/store_watch.h - notices what a store cannot, because it may not be polling.
 *
 * If the store stops polling, as when its disk hangs, the node's record says so. The node keeps
 * answering probes meanwhile, and the store's last marker keeps claiming its data, so nothing else
 * would show that this copy is unusable. That affects health and the stop check, but no route.
 *
 * If the node loses its majority, is absent or is paused, that raises the store's alarms
 * (store_link_types.h). Gossip thread only. */
#ifndef CORE_ROLES_STORE_WATCH_H
#define CORE_ROLES_STORE_WATCH_H

#include "core/roles/store_link_types.h"

/* What has happened to the node so far raises no alarm for this link. */
void store_watch_begin(const struct henge_node *node, struct store_link *link);
/* Call it after each step of the node. It also wakes the stores if the node has gained a majority,
 * which takes no event and no view. */
void store_watch_node(const struct henge_node *node);

/* Call it before each step of the node, which then spreads a change. Returns when it is next
 * due. */
uint64_t store_watch_step(struct henge_node *node, uint64_t now_ns);

#endif
