/* versions.h - keeps the version of this node's list (rules/list_rank.h) up to date.
 *
 * A list is *current*, that is, the majority's, once its node has had a majority for
 * SETTLING_PERIODS without seeing a newer list, or has merged a current one. It stays current until
 * the majority is lost. A node bears a version only if its list includes everything that this
 * version has not dropped. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_VERSIONS_H
#define MEMBERSHIP_OWNERS_VERSIONS_H

#include "membership/state/node_state.h"

/* `majority_ns` is since when this node has had a majority, or TIME_NEVER. */
void versions_follow_majority(struct owner_list *list, const struct node_state *state,
                              uint64_t majority_ns);
/* This node has merged all of a peer's list, which has this rank. */
void versions_merge(struct owner_list *list, const struct node_state *state,
                    const struct list_summary *peer, enum list_rank rank);
/* Leaves `is_fetching` and `has_majority` to the caller. O(missing members + tombstones). */
struct list_summary versions_summarize(const struct node_state *state);

/* Whether the tombstone is an eviction that peers should know of. */
bool is_eviction_passed_on(const struct node_state *state, const struct tombstone *tombstone);

#endif
