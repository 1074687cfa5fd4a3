/* member_check.h - with verifies_members, a node accepts a change to a live
 * member only from that member itself.
 *
 *     any node: "X has a new record"  ->  not merged    ->  query X  ->  merge its reply
 *     the suspicion of X expires      ->  not DEAD yet  ->  query X  ->  DEAD on timeout
 *
 * All members share the cluster key, so a packet does not authenticate its sender. However, the
 * query goes to the address that this node has on record, with a nonce that only the recipient sees
 * (identity_query.h). An attacker who cannot read the traffic between two members therefore cannot
 * remove or replace one of them in the other's table.
 *
 * A restart at the same address replies immediately. A restart at another address is accepted from
 * the first SYNC after the old process is DEAD here. */
#ifndef MEMBERSHIP_PROTOCOL_LIVENESS_MEMBER_CHECK_H
#define MEMBERSHIP_PROTOCOL_LIVENESS_MEMBER_CHECK_H

#include "membership/protocol/exchange/identity_query.h"

/* Returns true if the update must not be merged. Its member is then queried, unless too many
 * queries are outstanding. */
bool member_check_holds_back(struct identity_queries *queries, struct node_state *state,
                             const struct update *update, const struct record_fields *fields,
                             const struct incoming_message *incoming);
/* Queries a member at its known address, unless too many queries are outstanding. */
void member_check_ask(struct identity_queries *queries, struct node_state *state, uint32_t slot);
/* A query for this name and address has completed. `answer` is NULL if it timed out. */
void member_check_ended(struct node_state *state, uint64_t name_hash,
                        const struct henge_address *address, const struct liveness *answer);

#endif
