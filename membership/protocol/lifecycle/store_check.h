/* store_check.h - keeps the clusters of different stores (state/store_ids.h) apart, even if they
 * have the same key and label, and an address passes from one to the other.
 *
 * Contact between strangers always starts with a message that is addressed to no generation, so
 * such a message ends with the sender's stores (message.h). Unless the sender is a live member, the
 * receiver decides from those, and answers a message that it drops with its own:
 *
 *     receiver   sender     result
 *     none       none       accepted
 *     A          A          accepted
 *     A          B          dropped, and both report it
 *     A          none       dropped. A sender that has asked its seeds adopts A, and joins again.
 *     none       B          dropped. A sender that knows the receiver's name answers in turn, and
 *                           a receiver without seeds then adopts B.
 *
 * So no member admits a node before that has committed to its store, and a node whose seeds are in
 * two stores cannot connect them. It joins neither. Nodes without a store may have met before they
 * adopt different ones, so each starts a new generation, to which the other is a stranger.
 *
 * 0.8.0 neither sends stores nor checks them. A member that it has admitted is in the table like
 * any other, or the rings of the two releases would differ. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_STORE_CHECK_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_STORE_CHECK_H

#include "membership/protocol/lifecycle/join.h"
#include "membership/state/node_state.h"

struct store_check {
    struct store_ids offered; /* by the seeds that have answered since the last decision */
    uint64_t decide_ns;       /* when the others have had their time; only with an offer */
    uint64_t disputed_seeds;  /* a digest of the seeds that have offered different stores, or 0 */
    bool may_move;            /* it was started with is_restored, and has met no member since */
    struct store_conflict conflict;
};

/* Removes the sender's stores from the message. Returns false if that must not be processed any
 * further, which includes a MESSAGE_STORE_IDS. */
bool store_check_admits(struct store_check *check, struct node_state *state, struct join *join,
                        struct incoming_message *incoming);
/* Adopts the store of the seeds, once they have answered, and then returns true. */
bool store_check_step(struct store_check *check, struct node_state *state, struct join *join);
uint64_t store_check_deadline(const struct store_check *check, const struct join *join);

#endif
