/* replication/lib/topology/coordinator/decisions/dry_run.c - a dry run of a change request, without
 * a store. */
#include "replication/lib/topology/coordinator/changes/withdrawal.h"
#include "replication/lib/topology/coordinator/decisions/first_epoch.h"
#include "replication/lib/topology/coordinator/decisions/operator_requests.h"
#include "replication/lib/topology/coordinator/draft/batch.h"
#include "replication/lib/topology/coordinator/draft/limits.h"
#include "replication/lib/topology/coordinator/gossip/election.h"
#include <stdio.h>

/* Refuses what cannot be recorded with the members that are reachable. */
static enum henge_status check_reach(const struct draft *draft, struct batch batch,
                                     bool may_propose) {
    const struct survey *survey = draft->situation->survey;
    const bool is_recovery = batch_has(batch, HENGE_CHANGE_RECOVER, NULL);
    for (uint32_t i = 0; i < draft->base->members_count; i++) {
        const struct topology_member *member = &draft->base->members[i];
        if (is_recovery && !peer_is_live(survey_find(survey, member->name)) &&
            member_is_in_a_ring(member) && !member_is_lost(member) &&
            !batch_has(batch, HENGE_CHANGE_LOST, member->name)) {
            return draft_refuse(draft, HENGE_REFUSED,
                                "%s is unreachable, and may hold a later epoch; start it, or "
                                "declare it lost",
                                member->name);
        }
    }
    /* A member that may not propose already needs a majority, for its census. */
    return is_recovery || may_propose || election_may_propose(survey, draft->base, "")
               ? HENGE_OK
               : draft_refuse(draft, HENGE_REFUSED,
                              "too few members are reachable to change the topology; restart them, "
                              "or follow the next step in `henge status`");
}

static enum henge_status plan_in(struct situation *situation, struct batch batch,
                                 const struct coordinator_changes *changes,
                                 struct henge_topology_plan *plan) {
    const struct topology_record *record = situation->survey->cluster->record;
    struct draft draft;
    if ((record != NULL && !watches_update(situation->watches, situation->survey, record, 0)) ||
        !draft_begin(&draft, situation, record, batch.count)) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = requests_check_base(&draft, batch, changes->if_epoch);
    if (status == HENGE_OK && record != NULL) {
        status = check_reach(&draft, batch, changes->may_propose);
    }
    if (status == HENGE_OK) {
        /* Neither the cluster ID nor the number of replicas affects whether INIT is possible. */
        status = record == NULL ? init_compose(&draft, 1, 1) : requests_apply(&draft, batch, plan);
        status = status == HENGE_OK ? limits_check(&draft) : status;
    }
    if (status == HENGE_OK) {
        situation->reason[0] = '\0';
    }
    if (status == HENGE_OK && batch_has(batch, HENGE_CHANGE_ABORT, NULL)) {
        withdrawal_describe(&draft.record, situation->reason);
    }
    draft_release(&draft);
    return status;
}

enum henge_status coordinator_plan(struct memory *memory, const struct coordinator_cluster *cluster,
                                   const struct coordinator_changes *changes,
                                   struct henge_topology_plan *plan_out,
                                   char reason_out[HENGE_REASON_BYTES]) {
    *plan_out =
        (struct henge_topology_plan){.size_bytes = plan_out->size_bytes,
                                     .epoch = cluster->record == NULL ? 0 : cluster->record->epoch};
    struct request_copy copy;
    enum henge_status status = request_copy_make(memory, changes, &copy, reason_out);
    if (status != HENGE_OK) {
        return status;
    }
    struct survey survey;
    struct watches watches = {0};
    struct planned_table *planned = NULL;
    struct situation situation = {
        .survey = &survey, .watches = &watches, .planned = &planned, .self = ""};
    status = HENGE_NO_MEMORY;
    if (survey_take(memory, cluster, &survey)) {
        status = plan_in(&situation, copy.batch, changes, plan_out);
        survey_release(&survey);
    }
    (void)snprintf(reason_out, HENGE_REASON_BYTES, "%s",
                   status == HENGE_NO_MEMORY ? "out of memory" : situation.reason);
    watches_release(&watches, memory);
    planned_tables_trim(&planned, memory, 0);
    request_copy_release(memory, &copy);
    return status;
}
