/* membership/protocol/member_check.h - with verifies_members, a node believes about a live member
 * only what that member answers itself.
 *
 *     anybody: "X has a new record"   ->  not merged  ->  ask X  ->  merge its answer
 *     the suspicion of X is over      ->  no verdict  ->  ask X  ->  silence: the verdict
 *
 * All members have one key, so a packet does not prove its sender. But the question goes to the
 * address that this node holds, with a nonce that only its receiver sees (identity_query.h). So
 * whoever cannot read the traffic between two members cannot end or replace one at the other.
 *
 * A restart at the same address answers at once. One at another address is accepted when the old
 * process is DEAD here, from the next SYNC. */
#ifndef MEMBERSHIP_PROTOCOL_MEMBER_CHECK_H
#define MEMBERSHIP_PROTOCOL_MEMBER_CHECK_H

#include "membership/protocol/identity_query.h"

/* True if the update must not be merged. Its member is asked, if there is room. */
bool member_check_holds_back(struct identity_queries *queries, struct node_state *state,
                             const struct update *update, const struct record_fields *fields,
                             const struct incoming_message *incoming);
/* Asks a member at the address that this node holds, if there is room. */
void member_check_ask(struct identity_queries *queries, struct node_state *state, uint32_t slot);
/* A question about this name to this address has ended. `answer` NULL: in silence. */
void member_check_ended(struct node_state *state, uint64_t name_hash,
                        const struct henge_address *address, const struct liveness *answer);

#endif
