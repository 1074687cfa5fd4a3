/* vote_release.h - takes the vote from a removed owner that holds no data, without a substitute.
 *
 * Any majority of a list intersects any majority of the same list less one server, but not of one
 * that lacks two (Ongaro, "Consensus: Bridging Theory and Practice", section 4.1). So votes are
 * released one at a time, in an order that depends only on the list, and only after every live
 * owner has answered that it has this very list. No other change of the list may be pending.
 *
 * The member is then marked as replaced (replacements.h), which spreads like any replacement. It is
 * not evicted, and is a newcomer if it returns. Each live owner also notes that it has no
 * substitute, so that the warning about it lasts. docs/internals/membership.md has the argument in
 * full. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_VOTE_RELEASE_H
#define MEMBERSHIP_OWNERS_VOTE_RELEASE_H

#include "membership/rules/list_rank.h"
#include "membership/state/node_state.h"

struct owners;

/* Returns the record of the owner whose vote is next, or NULL if none can be released now. */
const struct record *vote_release_candidate(const struct owners *owners);
/* Sets whether that owner is known to hold no data. */
void vote_release_permit(struct owners *owners, bool is_permitted);
/* A peer has answered a request for its list. */
void vote_release_answered(struct owners *owners, uint64_t sender, const struct list_summary *peer,
                           const struct list_summary *own);
void vote_release_step(struct owners *owners);
uint64_t vote_release_deadline(const struct owners *owners);

#endif
