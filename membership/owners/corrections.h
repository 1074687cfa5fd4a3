/* corrections.h - tells a peer that members which it misses have left, or have been evicted or
 * replaced.
 *
 * Such members are on no list, so uniting two lists would bring them back. The peer gets a
 * GOSSIP_REPLY with the LEFT updates, which carry their proofs, and an OWNERS that names the
 * replaced members. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_CORRECTIONS_H
#define MEMBERSHIP_OWNERS_CORRECTIONS_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/state/node_state.h"

enum { CORRECTED_MEMBERS_MAX = 16 }; /* per message */

/* Answers the sender of `incoming` about the missing owners among the validated items of its list.
 * Sends no empty message. */
void corrections_send(struct node_state *state, const struct incoming_message *incoming,
                      struct bytes_reader items);

#endif
