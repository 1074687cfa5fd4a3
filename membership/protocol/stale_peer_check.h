/* membership/protocol/stale_peer_check.h - checks members that are reported by a peer that was away
 * longer than tombstones are kept.
 *
 *     stale peer: "X is alive"  ->  X is not merged  ->  ask X itself  ->  merge its own answer
 *
 * Such a peer may hold a member ALIVE that has died and been forgotten here long ago. So its
 * records about unknown members are not merged. Each of these members is asked itself
 * (identity_query.h). At most STALE_PEER_QUERIES_MAX are asked at once; the next sync reports the
 * others again. What a peer says about itself needs no check, and neither do the records of an
 * explicit join. */
#ifndef MEMBERSHIP_PROTOCOL_STALE_PEER_CHECK_H
#define MEMBERSHIP_PROTOCOL_STALE_PEER_CHECK_H

#include "core/base/clock.h"
#include "core/base/memory.h"
#include "membership/protocol/identity_query.h"

enum { STALE_PEER_QUERIES_MAX = 64 };

/* A peer counts as possibly stale for this time after it has joined or returned. Until then its
 * table and this node's may differ. */
#define STRANGER_NS (60 * NS_PER_S)

struct stale_peer_check {
    struct memory *memory;
    struct identity_query *queries;
    uint32_t capacity; /* up to STALE_PEER_QUERIES_MAX */
    uint32_t count;
    uint64_t next_ns; /* when the first query is due; TIME_NEVER: none */
};

void stale_peer_check_init(struct stale_peer_check *check, struct memory *memory);
void stale_peer_check_deinit(struct stale_peer_check *check);
/* True if the update must not be merged. Its member is asked, if there is room. */
bool stale_peer_check_holds_back(struct stale_peer_check *check, struct node_state *state,
                                 const struct update *update, const struct record_fields *fields,
                                 uint64_t sender);
/* True if the generation began too recently to have been forgotten, as far as the clocks agree. */
bool stale_peer_check_is_recent(const struct node_state *state, const struct update *update);
/* True if this answers one of the queries. The answer may then be merged. */
bool stale_peer_check_is_answer(struct stale_peer_check *check,
                                const struct identity_answer *answer);
void stale_peer_check_step(struct stale_peer_check *check, struct node_state *state,
                           const struct wire_claim *own_claim);

#endif
