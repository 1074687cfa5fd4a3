/* core/health/majority.h - counts the members that decide whether this node has a majority.
 *
 * Only owners count, so routers neither make up for missing servers nor are missed themselves. An
 * installed ring or a managed topology names its owners. In a gossip ring they are the members with
 * a weight, and a dead one counts until it is replaced (replacements.h). Members that have left or
 * were evicted never count. In a cluster without any owner, all other members do.
 * Gossip thread only. */
#ifndef CORE_HEALTH_MAJORITY_H
#define CORE_HEALTH_MAJORITY_H

#include "core/health/down_members.h"
#include "henge/node.h"

/* Returns whether a dead member still counts, toward the majority and for its zone. */
bool majority_counts(const struct henge_node *node, const struct down_member *member);
/* Returns false if all members count, because there are no owners. */
bool majority_is_of_owners(const struct henge_node *node);
/* Call this for every change of the membership table. */
void majority_note(struct henge_node *node, const struct member_change *change);
/* Recounts the owners of an installed or managed ring, and ends the warnings about dead members
 * that do not count. O(members) while some member is suspected or dead, and otherwise O(1). */
void majority_scan(struct henge_node *node);
/* O(1), so the owners of an installed or managed ring are those of the last scan. Their count is
 * all zero if no member was missing then. */
struct head_count majority_head_count(const struct henge_node *node);

#endif
