/* replication/lib/topology/coordinator/draft/limits.h - keeps the record within the members' memory
 * limits.
 *
 * A member ignores an epoch that exceeds its ring.installed_bytes_max or ring.points_max, and then
 * takes no part in failover. So the record grows only while every later epoch is certain to fit,
 * which is the case if it fits without its optional parts: the fences, of which one is enough, and
 * the texts of the history. Those parts use whatever space is left. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_LIMITS_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_LIMITS_H

#include "replication/lib/topology/coordinator/draft/draft.h"

/* Rejects a draft whose roster, queue or next ring has grown beyond the limits of a member that
 * needs the record. It then returns HENGE_REFUSED, and sets the situation's reason and `exceeded`.
 * May also return HENGE_NO_MEMORY. */
enum henge_status limits_check(const struct draft *draft);

/* Encodes the sealed form of a draft, dropping as many of its optional parts as necessary. Modifies
 * the record's history. Returns the same errors as draft_seal. */
enum henge_status limits_encode(const struct draft *draft, struct topology_record *record,
                                uint8_t **bytes_out, size_t *size_out);

/* Returns whether the record's queue can list all members that are changing. */
bool limits_allow_steps(const struct topology_record *record);

#endif
