/* core/health/majority.h - counts the members that decide whether this node has a majority.
 *
 * In gossip mode, that is every member that has neither left nor been evicted. Under a managed
 * topology it is only the owners among them, because no quorum needs any other member. So a machine
 * that has failed stops counting once its ranges have moved, and clients and observers cannot make
 * up for missing owners. Gossip thread only. */
#ifndef CORE_HEALTH_MAJORITY_H
#define CORE_HEALTH_MAJORITY_H

#include "core/health/down_members.h"
#include "henge/node.h"

/* Returns whether a dead member still counts, toward the majority and for its zone. */
bool majority_counts(const struct henge_node *node, const struct down_member *member);
/* Recounts the owners. O(members) while some member is suspected or dead, and otherwise O(1). */
void majority_scan(struct henge_node *node);
/* O(1), so the count of owners is that of the last scan. It is all zero if no member was missing
 * then. */
struct head_count majority_head_count(const struct henge_node *node);

#endif
