/* core/node/rings/ring_policy.h - decides which members are in the ring.
 *
 * A live member (ALIVE or SUSPECT) is in the ring. A DEAD member stays until the removal delay has
 * passed, and one that has LEFT is removed immediately. Which of the two rings has such a member
 * then depends on its ring state (ring_has_state). With the storage policy the delay is
 * UNTIL_REMOVED, and a dead owner stays until the membership says otherwise. Pure functions. */
#ifndef CORE_NODE_RINGS_RING_POLICY_H
#define CORE_NODE_RINGS_RING_POLICY_H

#include "membership/state/change.h"
#include "membership/state/table.h"
#include "henge/config.h"

bool ring_policy_is_live(uint8_t status);

bool ring_policy_has_member(const struct table *table, uint32_t slot, uint64_t removal_delay_ns,
                            uint64_t now_ns);

/* Return whether the member counts as in the ring before and after a change. The end of a removal
 * delay does not change the member, so a DEAD member counts as out of the ring. The exception is
 * one that then leaves, because that removes it early. */
bool ring_policy_was_in(const struct member_change *change, uint64_t removal_delay_ns);
bool ring_policy_is_in(const struct member_change *change);

/* Returns when the next DEAD member drops out of the ring, or TIME_NEVER if the ring has none. */
uint64_t ring_policy_next_removal_ns(const struct table *table, uint64_t removal_delay_ns,
                                     uint64_t now_ns);

/* Returns the longest time for which any node's published ring may contain a dead member, or 0
 * without a removal delay. */
uint64_t ring_policy_dead_owner_ns(const struct henge_config *config);

/* Returns whether the settings are those of members that hold data, rather than of a cache. */
bool ring_policy_holds_data(const struct henge_config *config);

#endif
