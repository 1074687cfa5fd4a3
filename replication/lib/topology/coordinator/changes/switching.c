/* replication/lib/topology/coordinator/changes/switching.c - what ends a change or one of its
 * steps: the arrival of its receivers, and the switch of its members to their next weights. */
#include "replication/lib/topology/coordinator/changes/switching.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/mutant.h"
#include <string.h>

/* How many members that were taken out on request are remembered after they have gone. */
enum { EXCLUDED_MAX = 256 };

bool member_is_in_other_zone(const struct topology_member *member, const struct peer *peer) {
    return member->weight == 0 && peer != NULL &&
           strcmp(peer->gossip.zone != NULL ? peer->gossip.zone : "", member->zone) != 0;
}

bool stages_awaits(const struct draft *draft, const struct topology_member *member) {
    const struct watch *watch = watches_find(draft->situation->watches, member->name);
    if (watch == NULL || !watch->is_gainer) {
        return false;
    }
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    /* A new owner must be in the zone for which the next ring was built. */
    if (member_is_in_other_zone(member, peer)) {
        return true;
    }
    /* An empty receiver could join another empty owner, and then neither has enough sources. */
    return member->status == TOPOLOGY_DOWN || member_is_empty(member) ||
           !peer_is_recorded(peer, member) ||
           (MUTANT(EARLIER_ARRIVAL_COUNTS) && change_runs_in_steps(&draft->record)
                ? peer->report.arrived_epoch < draft->record.steps.epoch
                : peer->report.arrived_epoch != draft->record.change_epoch);
}

void stages_switch_member(struct draft *draft, struct topology_member *member) {
    draft_note(draft,
               member_is_joining(member)  ? "joined"
               : member->next_weight == 0 ? "removed"
                                          : "reweighted",
               member->name);
    draft->record.steps.has_joined |=
        member->transit == TRANSIT_JOINING && change_runs_in_steps(&draft->record);
    member_change_role(member, ROLE_SWITCH, 0);
    if (member->weight == 0) {
        member->asked_weight = 0; /* unless it is excluded, asking for a weight rejoins it */
    }
}

void stages_end(struct draft *draft) {
    struct topology_record *record = &draft->record;
    draft_note(draft, "switch", NULL);
    if (topology_record_is_converting(record)) {
        draft_note(draft, "partitioned", NULL);
    }
    record->tables[HENGE_RING_CURRENT] = record->tables[HENGE_RING_NEXT];
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (member_is_changing(&record->members[i])) {
            stages_switch_member(draft, &record->members[i]);
        }
    }
    record->change_epoch = 0;
    record->steps = (struct topology_steps){0};
    stages_prune(draft);
}

void stages_prune(struct draft *draft) {
    const struct topology_record *record = &draft->record;
    struct topology_member *oldest = NULL;
    uint32_t excluded = 0;
    for (uint32_t i = 0; i < record->members_count;) {
        struct topology_member *member = &record->members[i];
        const bool is_down = member->status == TOPOLOGY_DOWN;
        const struct watch *watch = watches_find(draft->situation->watches, member->name);
        /* A joiner that crashes repeatedly must be recognized when it returns. */
        const bool has_setbacks =
            watch != NULL && backoff_strikes(&watch->setback, draft->situation->now_ns) > 0;
        if (is_down && member_role(member) == TOPOLOGY_ROLE_STANDBY && !has_setbacks) {
            draft_note(draft, "forgotten", member->name);
            draft_remove(draft, member);
            continue;
        }
        if (is_down && member_role(member) == TOPOLOGY_ROLE_REMOVED) {
            excluded++;
            oldest =
                oldest == NULL || member->status_epoch < oldest->status_epoch ? member : oldest;
        }
        i++;
    }
    if (oldest != NULL && excluded > EXCLUDED_MAX) {
        draft_note(draft, "forgotten", oldest->name);
        draft_remove(draft, oldest);
    }
}
