/* core/api/departure.h - how a node that is being closed takes leave of its cluster. */
#ifndef CORE_API_DEPARTURE_H
#define CORE_API_DEPARTURE_H

#include "henge/node.h"

/* Prepares for a restart if the node is to keep its keys, and otherwise leaves. Waits for at most
 * timeout_ms. Only the application's thread that closes the node may call it. */
void node_depart(struct henge_node *node, unsigned timeout_ms);

#endif
