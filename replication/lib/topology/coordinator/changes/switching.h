/* replication/lib/topology/coordinator/changes/switching.h - ends a change or one of its steps.
 * These functions need watches_find_gainers. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_SWITCHING_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_SWITCHING_H

#include "replication/lib/topology/coordinator/draft/draft.h"

/* Returns true if the member gains ranges, and has not reported their arrival. */
bool stages_awaits(const struct draft *draft, const struct topology_member *member);
/* Returns true if a joiner, whose `peer` may be NULL, runs in another zone than is recorded. */
bool member_is_in_other_zone(const struct topology_member *member, const struct peer *peer);
/* Ends one member's change, or makes the next ring the current one and ends all. */
void stages_switch_member(struct draft *draft, struct topology_member *member);
void stages_end(struct draft *draft);
/* Forgets former members that are gone. */
void stages_prune(struct draft *draft);

#endif
