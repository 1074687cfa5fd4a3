/* core/roles/store_votes.h - reports to the membership whether a removed owner still holds data for
 * any of the node's stores (store_link.h). Gossip thread only. */
#ifndef CORE_ROLES_STORE_VOTES_H
#define CORE_ROLES_STORE_VOTES_H

struct henge_node;

void store_votes_step(const struct henge_node *node);

#endif
