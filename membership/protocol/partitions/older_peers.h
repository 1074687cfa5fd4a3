/* older_peers.h - everything about partitions that only members of earlier releases need.
 *
 *     Release    Its return notices                      It judges by
 *     0.1        None; it only gossips the DEAD          Any DEAD
 *     0.2-0.4    State the members on its side           The members on each side
 *     0.5        Also state the owners on its side       The owners on each side
 *
 * None of them has a list of owners or holds quorum checks, so after a restart or a short
 * partition, they overestimate their side. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_PARTITIONS_OLDER_PEERS_H
#define MEMBERSHIP_PROTOCOL_PARTITIONS_OLDER_PEERS_H

#include "membership/protocol/partitions/absence.h"
#include "membership/rules/verdict.h"

/* Restates the `had_majority` of an outgoing notice in the fields that they read. */
void older_peers_complete_notice(const struct node_state *state, struct update *update);
/* Derives it for a notice that lacks it. */
bool older_peer_had_majority(const struct node_state *state, const struct side_history *history,
                             const struct notice *notice, uint64_t sender);
/* Completes the report of a DEAD that has come without a notice. `count` is owners_head_count.
 * `pause_ns` is the length of a pause of this process that has just ended, or 0. */
void older_peers_complete_report(const struct node_state *state, struct head_count count,
                                 const struct update *death, uint64_t pause_ns,
                                 struct death_report *report);
/* True if the member may be too old to acknowledge a notice. */
bool older_peer_may_not_acknowledge(const struct record *record);
/* True if the member runs 0.6 or earlier, and so relies on gossip to clear its suspicions after a
 * partition (quiet_healing.h). */
bool older_peer_needs_flood(const struct record *record);

#endif
