/* replication/lib/topology/coordinator/draft/assignment.h - derives the next ring's table of
 * partitions.
 *
 * Transitions edit only weights, as they do for a ring of tokens. The next table follows from those
 * and from the current table, and is computed when something needs it. Once published it is never
 * recomputed, so coordinators of different releases agree on a change in progress.
 *
 * A change that runs in steps (steps.c) publishes only a part of that table, the target, at a time.
 * A coordinator keeps its target for as long as the steps approach it, and another one derives its
 * own from the table that it finds. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_ASSIGNMENT_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_ASSIGNMENT_H

#include "replication/lib/topology/coordinator/draft/draft.h"

/* Returns the table for the next weights, which is valid until the next draft_begin. Fails with
 * HENGE_REFUSED and a reason, or with HENGE_NO_MEMORY. */
enum henge_status assignment_target(const struct draft *draft, struct topology_table *table_out);
/* Makes a shallow copy of the draft's record whose next table is the published one or, if the next
 * weights have been edited since, the target. Fails as assignment_target does. */
enum henge_status assignment_resolve(const struct draft *draft, struct topology_record *record_out);

/* Computes the table for the next weights and makes it the current one, without starting a change.
 * Used for forecasts, and for a first epoch whose owners have no data. Fails as assignment_resolve
 * does. */
enum henge_status assignment_settle(struct draft *draft);

/* Returns the joiner that takes over a leaving member's tokens, and so its partitions, or NULL. */
const struct topology_member *assignment_successor(const struct topology_record *record,
                                                   const struct topology_member *leaver);
/* Returns true if the member should get no partitions that another one could take. */
bool assignment_is_low_on_space(const struct draft *draft, const struct topology_member *member);

/* HENGE_CHANGE_PARTITION: gives the next ring partitions, unless a member could not follow. */
enum henge_status assignment_convert(struct draft *draft);
/* Undoes a conversion that is in progress. */
void assignment_revert(struct draft *draft);

#endif
