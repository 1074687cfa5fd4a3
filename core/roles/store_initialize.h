/* core/roles/store_initialize.h - carries henge_node_initialize_transfers to the node's stores,
 * each of which has its own thread, and collects their answers. Gossip thread only.
 *
 *     STORE_INITIALIZE_BEGIN  asks every store
 *     STORE_INITIALIZED       a store's answer
 *     STORE_INITIALIZE_CHECK  returns the outcome: HENGE_TIMEOUT while an answer is missing
 *     STORE_INITIALIZE_END    the same, and withdraws the request where it has not been taken */
#ifndef CORE_ROLES_STORE_INITIALIZE_H
#define CORE_ROLES_STORE_INITIALIZE_H

#include "core/roles/store_link_types.h"

enum henge_status store_initialize_call(struct henge_node *node, const struct store_call *call);

#endif
