/* replication/lib/topology/coordinator/checks/step_support.c - decides whether a change can run in
 * steps. */
#include "replication/lib/topology/coordinator/checks/step_support.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/topology/coordinator/draft/limits.h"

/* An owner that is down may only be rebooting, and would return in the middle of the change. */
static bool may_take_part(const struct draft *draft, const struct peer *peer) {
    const struct topology_member *member = topology_record_find(&draft->record, peer->gossip.name);
    return !peer_is_foreign(peer, &draft->record) &&
           (peer_is_live(peer) || (member != NULL && member_is_in_a_ring(member)));
}

bool steps_are_understood(const struct draft *draft) {
    const struct survey *survey = draft->situation->survey;
    for (const struct peer *peer = survey->peers; peer < survey->peers + survey->count; peer++) {
        if (peer_has_report(peer) && !peer->report.knows_steps && may_take_part(draft, peer)) {
            return false;
        }
    }
    return true;
}

bool steps_are_used(const struct draft *draft) {
    const struct topology_record *record = &draft->record;
    /* A table that grows wider gives every partition another owner in the same epoch. */
    return change_runs_in_steps(record) ||
           (record->tables[HENGE_RING_CURRENT].width == record->replicas &&
            limits_allow_steps(record) && steps_are_understood(draft));
}
