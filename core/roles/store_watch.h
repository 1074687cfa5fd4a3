/* core/roles/store_watch.h - notices a store that has stopped polling, as when its disk hangs, and
 * says so in the node's record. The node keeps answering probes meanwhile, and the store's last
 * marker keeps claiming its data, so nothing else would show that this copy is unusable.
 *
 * It affects health and the stop check, but no route. Gossip thread only. */
#ifndef CORE_ROLES_STORE_WATCH_H
#define CORE_ROLES_STORE_WATCH_H

#include "henge/node.h"

/* Call it before each step of the node, which then spreads a change. Returns when it is next
 * due. */
uint64_t store_watch_step(struct henge_node *node, uint64_t now_ns);

#endif
