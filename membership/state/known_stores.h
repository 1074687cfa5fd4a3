/* membership/state/known_stores.h - adds the stores that members have established to those that
 * this node knows (store_ids.h). Gossip thread only. */
#ifndef MEMBERSHIP_STATE_KNOWN_STORES_H
#define MEMBERSHIP_STATE_KNOWN_STORES_H

#include "membership/state/node_state.h"

/* Call this when a live member, which may be this node, has a new record. */
void known_stores_follow(struct node_state *state, uint32_t slot);

#endif
