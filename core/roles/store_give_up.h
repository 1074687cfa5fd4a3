/* core/roles/store_give_up.h - carries henge_node_give_up_disks to the node's stores, which pass it
 * on to the members that it names (services/transfers/takeover.c). Gossip thread only. */
#ifndef CORE_ROLES_STORE_GIVE_UP_H
#define CORE_ROLES_STORE_GIVE_UP_H

#include "core/roles/store_link_types.h"

enum henge_status store_give_up_disks(struct henge_node *node, const struct store_call *call);

#endif
