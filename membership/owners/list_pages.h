/* list_pages.h - answers a request of list_fetch.h with one page of this node's list: the
 * newcomers, then the missing owners, then the evictions. Live voters are not listed, because they
 * come with the member table. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_LIST_PAGES_H
#define MEMBERSHIP_OWNERS_LIST_PAGES_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/state/node_state.h"
#include "membership/wire/owners_wire.h"

/* `page` has what the caller knows: the side, the summary, and whether the list is wanted. */
void list_pages_answer(struct node_state *state, const struct incoming_message *incoming,
                       const struct wire_owners *request, struct wire_owners page);

#endif
