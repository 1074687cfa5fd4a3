/* stale_reports.h - recognizes suspicions and deaths that may stem from the other side of a
 * partition, which has lost contact with this whole side. They are deferred (challenge.h).
 *
 * A member is *away* while it is DEAD or LEFT, or has left a suspicion unanswered for
 * SILENT_PERIODS, and for SETTLING_PERIODS after it has returned from that. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_PARTITIONS_STALE_REPORTS_H
#define MEMBERSHIP_PROTOCOL_PARTITIONS_STALE_REPORTS_H

#include "membership/state/node_state.h"
#include "membership/state/transition.h"

/* Times are 0 for never. */
struct recent_returns {
    uint64_t last_ns;    /* the last return, or refutation that was not prompt */
    uint64_t revived_ns; /* the last return of a DEAD member */
    uint32_t revived;    /* their number, since there were none for SETTLING_PERIODS */
};

/* Call this for every merge that changes a member of the table. `is_return` is set if this node had
 * lost contact with the member, although it was running. */
void stale_reports_follow(struct recent_returns *returns, struct node_state *state, uint32_t slot,
                          const struct member_transition *transition, bool is_return);
/* Until this time, more members are likely to return. It is 0 if none ever has. */
uint64_t recent_returns_settle_ns(const struct recent_returns *returns,
                                  const struct node_state *state);
/* True if this node suspects no member, and none has returned since that time. */
bool has_seen_no_fault(const struct recent_returns *returns, const struct node_state *state,
                       uint64_t since_ns);
/* True if the member has a vote, and is not away. */
bool member_is_witness(const struct node_state *state, uint64_t name_hash);
/* Judges a SUSPECT or DEAD that `sender` has gossiped about the member in `slot`. */
bool report_may_be_stale(const struct recent_returns *returns, const struct node_state *state,
                         uint32_t slot, const struct update *update, uint64_t sender);

#endif
