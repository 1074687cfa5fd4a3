/* replication/lib/topology/coordinator/changes/next_ring.h - edits the next ring, without
 * publishing it. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_NEXT_RING_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_NEXT_RING_H

#include "replication/lib/topology/coordinator/draft/batch.h"
#include "replication/lib/topology/coordinator/draft/draft.h"

bool change_moves_data(unsigned kind);
/* Applies the batch's joins, drains, weights, outs and replacements, without publishing them. */
enum henge_status moves_apply(struct draft *draft, struct batch batch);
/* Adds a live peer that is in neither ring to the next one. */
void moves_join(struct draft *draft, const struct peer *peer);
/* Calls member_change_role, and notes whether the next ring has to be published. */
void moves_change_role(struct draft *draft, struct topology_member *member, enum role_event event,
                       uint16_t weight);
/* How many members may leave the next ring without leaving too few owners; negative if there are
 * too few already. */
int64_t moves_spare_owners(const struct topology_record *record);
/* Returns whether a member must join before a failed one, or all lost ones, can be taken out. */
bool moves_need_a_joiner(const struct topology_record *record);
/* Copies a peer's zone, region, role and tokens, and its run if the entry has none. */
void member_describe(struct topology_member *member, const struct peer *peer);

#endif
