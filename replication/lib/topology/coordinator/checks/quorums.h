/* replication/lib/topology/coordinator/checks/quorums.h - checks whether the next ring costs keys a
 * quorum that the current ring gives them. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHECKS_QUORUMS_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHECKS_QUORUMS_H

#include "core/managed/record/quorum.h"
#include "replication/lib/topology/coordinator/draft/draft.h"

/* Returns HENGE_BUSY, with a reason, if the next ring costs keys their quorum. May also return
 * HENGE_NO_MEMORY. */
enum henge_status quorums_check_running(const struct draft *draft);
/* The same, but assumes that members which have recently disrupted a change will do so again. */
enum henge_status quorums_check_starting(const struct draft *draft);
/* Sets an enum owner_state for each member: whether it votes, and whether it can be relied on to
 * keep doing so. They differ only if `is_cautious`, as for quorums_check_starting. */
void quorums_member_states(const struct draft *draft, bool is_cautious, uint8_t *voting_out,
                           uint8_t *reliable_out);
/* Returns a new owner whose absence costs this range its quorum, or HENGE_NO_SLOT. */
uint32_t quorums_find_blocker(const struct topology_record *record, const uint8_t *voting,
                              const uint8_t *reliable, const struct owner_list owners[2]);
/* Returns whether some range has too few witnesses to be copied, and so depends on another owner's
 * disk. Also returns true if out of memory. */
bool quorums_lack_witnesses(const struct draft *draft);

/* Finds a member of the record, or HENGE_NO_SLOT. Returns false if out of memory. */
typedef bool ranges_finder(const struct draft *draft, const struct topology_record *record,
                           const void *input, uint32_t *member_out);
/* Building rings is expensive, and every evaluation repeats the same query. So the result is cached
 * by the rings and the input, which must differ between finders. */
bool ranges_find_cached(const struct draft *draft, const void *input, size_t input_bytes,
                        ranges_finder *find, uint32_t *blocker_out);

#endif
