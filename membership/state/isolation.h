/* membership/state/isolation.h - detects that this node is partitioned from its cluster, and stops
 * it from declaring members dead in the meantime.
 *
 * In a cluster of at least ISOLATION_MEMBERS_MIN members, a node considers itself isolated in two
 * cases:
 *
 * - At least 6 of its last 8 probes failed, and its own probes have made it suspect more than a
 *   third of the members, or more than ISOLATION_OWN_MAX. The fixed threshold matters in large
 *   clusters, where the first suspicion would expire before a third of 1,000 members were
 *   suspected.
 * - Its probes are failing, and it has received nothing for QUIET_PERIODS, although live members
 *   would be pinging it.
 *
 * Suspicions started by other members do not count. An isolated node still accepts deaths declared
 * by others, and suspends its own for at most the maximum suspicion timeout. The suspended time is
 * added to all suspicions, so that refutations can arrive before they expire once contact is
 * restored. */
#ifndef MEMBERSHIP_STATE_ISOLATION_H
#define MEMBERSHIP_STATE_ISOLATION_H

#include "membership/state/node_state.h"
#include <stdint.h>

void isolation_paused(struct node_state *state, uint64_t gap_ns);
/* Reevaluates isolation, and notifies the observer of a change. Returns true if the node has just
 * resumed declaring deaths; no other node has received its suspicions in the meantime. */
bool isolation_check(struct node_state *state);
/* The length of the current isolation, or of one that has just ended; otherwise 0. */
uint64_t isolation_recent_ns(const struct node_state *state);
uint64_t isolation_deadline(const struct node_state *state);

#endif
