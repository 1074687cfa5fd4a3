/* stale_peer_check.h - verifies members reported by a peer that was away for longer than this node
 * remembers.
 *
 *     stale peer: "X is alive"  ->  X is not merged  ->  query X  ->  merge its reply
 *
 * Such a peer may consider a member ALIVE that has left, or has died and been forgotten. That
 * member would become an owner again. So the peer's records of unknown members are not merged, and
 * each of those members is queried directly instead (identity_query.h). At most
 * IDENTITY_QUERIES_MAX queries are outstanding; the next sync reports the rest again. A peer's own
 * record needs no verification, and neither do the records from an explicit join. */
#ifndef MEMBERSHIP_PROTOCOL_LIVENESS_STALE_PEER_CHECK_H
#define MEMBERSHIP_PROTOCOL_LIVENESS_STALE_PEER_CHECK_H

#include "base/clock.h"
#include "membership/protocol/exchange/identity_query.h"

/* A peer counts as possibly stale for this long after it joins or returns, while its table may
 * still differ from this node's. */
#define NEWCOMER_NS (60 * NS_PER_S)

/* Returns true if the update must not be merged. Its member is then queried, unless too many
 * queries are outstanding. */
bool stale_peer_check_holds_back(struct identity_queries *queries, struct node_state *state,
                                 const struct update *update, const struct record_fields *fields,
                                 uint64_t sender);
/* True if the generation started too recently to have been forgotten, assuming that the clocks
 * agree. */
bool stale_peer_check_is_recent(const struct node_state *state, const struct update *update);

#endif
