/* core/health/replacements.h - writes off the dead owners of a gossip ring that have been replaced,
 * so that they no longer count against the majority (majority.h).
 *
 * Time cannot tell a crash from a partition, so it takes a successor: an owner that joins under a
 * new name while another is dead, or shortly before it dies. Each successor is paired with one
 * dead owner, and only while this node has a majority with all unpaired ones still counted. Pairing
 * therefore keeps a majority, but never creates one. The owner is written off when it leaves the
 * ring, and counts again if it returns.
 *
 * Each node decides for itself, and no member is evicted. Gossip thread only. */
#ifndef CORE_HEALTH_REPLACEMENTS_H
#define CORE_HEALTH_REPLACEMENTS_H

#include "core/health/down_members.h"

/* Call this for every change of the membership table, before down_members_note. */
void replacements_note(struct henge_node *node, const struct member_change *change);
/* O(down members) while a successor is waiting, and otherwise O(1). */
void replacements_step(struct henge_node *node, uint64_t now_ns);

#endif
