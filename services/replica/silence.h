/* services/replica/silence.h - which of the members that are marked down will not answer.
 *
 * A member that is marked down may be stopping gracefully or may have been set aside, and then its
 * answers are worth waiting for. That is not so if another member reports it as silent
 * (ring/fault_report.h), although gossip takes another probe period to suspect it. */
#ifndef SERVICES_REPLICA_SILENCE_H
#define SERVICES_REPLICA_SILENCE_H

#include "services/replica/state.h"

enum { SILENT_MEMBERS_MAX = 8 };

/* Reading the reports is O(members), so it is done on first use. Start with zeros for each view. */
struct silent_members {
    bool is_known;
    uint32_t count;
    uint32_t ids[SILENT_MEMBERS_MAX]; /* by fault_peer_id */
};

bool silent_members_has(struct silent_members *silent, const struct henge_view *view,
                        uint32_t slot);

#endif
