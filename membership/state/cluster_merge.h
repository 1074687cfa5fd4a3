/* membership/state/cluster_merge.h - detects when two established clusters meet.
 *
 * Clusters with the same cluster key and label merge as soon as any two of their members talk, and
 * keys then move between all members. That is how partitions heal, so it is not prevented, but
 * between clusters that have never met it usually indicates a wrong seed. Gossip thread only. */
#ifndef MEMBERSHIP_STATE_CLUSTER_MERGE_H
#define MEMBERSHIP_STATE_CLUSTER_MERGE_H

#include "membership/state/node_state.h"

/* Younger nodes may still be forming their cluster from several seeds. */
enum { CLUSTER_ESTABLISHED_PERIODS = 10 };

/* Records a merge if this node and `sender` both have other members, and this node has never heard
 * of `sender`. Call before applying its message. `members`: the size of its cluster, without this
 * node. */
void cluster_merge_check(struct node_state *state, uint64_t sender,
                         const struct henge_address *address, uint32_t members);
/* The number of non-empty buckets in a SYNC, or 0 if one of them equals this node's. */
uint32_t cluster_merge_foreign_buckets(const struct node_state *state,
                                       const uint32_t sums[SYNC_BUCKETS]);

#endif
