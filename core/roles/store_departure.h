/* core/roles/store_departure.h - keeps enough owners in the ring of a store while members depart by
 * a drain, a weight of 0 or their health (membership/departure.h).
 *
 * Each member decides to depart on its own view, so together they can leave the next ring with
 * fewer owners than replicas. Their stores then give up no data (services/transfers/departure.c),
 * but that alone would leave keys without a quorum of next owners. So enough of them withdraw.
 *
 * They do so in waves, in an order that all compute from the same records. The first wave is just
 * large enough. A later one acts only if the ring is still short, because an earlier member was
 * unable to withdraw. Gossip thread only, so this works even if the engine hangs. */
#ifndef CORE_ROLES_STORE_DEPARTURE_H
#define CORE_ROLES_STORE_DEPARTURE_H

#include "core/roles/store_link_types.h"

/* Passes the node's departure on to other threads. Call it whenever that may have changed. */
void store_departure_publish(struct henge_node *node);
/* Implements STORE_LET_GO. */
void store_departure_let_go(struct henge_node *node, struct store_call *call);
/* Call it before each step of the node, which then spreads a change. Returns when it is next
 * due. */
uint64_t store_departure_step(struct henge_node *node, uint64_t now_ns);

#endif
