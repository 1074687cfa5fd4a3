/* replication/lib/topology/coordinator/decisions/automatic_changes.c - decides the changes that
 * need no operator: the switch, the joins, drains and weights that members ask for, and the removal
 * of members that stay down. */
#include "replication/lib/topology/coordinator/decisions/automatic_changes.h"
#include "base/clock.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/topology/coordinator/changes/next_ring.h"
#include "replication/lib/topology/coordinator/changes/stages.h"
#include "replication/lib/topology/coordinator/changes/step_choice.h"
#include "replication/lib/topology/coordinator/changes/steps.h"
#include "replication/lib/topology/coordinator/changes/suspension.h"
#include "replication/lib/topology/coordinator/changes/switching.h"
#include "replication/lib/topology/coordinator/checks/disk_space.h"
#include "replication/lib/topology/coordinator/checks/quorums.h"
#include "replication/lib/topology/coordinator/decisions/operator_requests.h"
#include "replication/lib/topology/coordinator/draft/assignment.h"
#include "replication/lib/topology/coordinator/draft/limits.h"
#include <string.h>

/* Members that start together join in one change. */
#define BATCH_NS (500 * NS_PER_MS)
/* If members' requests cannot be granted together, this many are tried one by one. */
enum { SINGLE_ATTEMPTS_MAX = 8 };

/* Concludes a fork of the draft, and keeps its edits if all members can adopt them, no key loses
 * its quorum, and the data fits. Otherwise it records the reason in the situation, and a later
 * evaluation tries again. */
static void keep_if_viable(struct draft *draft, struct draft *trial) {
    draft_conclude(draft, trial,
                   !trial->has_moved || (limits_check(trial) == HENGE_OK &&
                                         quorums_check_starting(trial) == HENGE_OK &&
                                         space_check_gainers(trial, SPACE_AUTOMATIC) == HENGE_OK));
}

/* --- Down members --- */

/* The limits on removing members. A mass failure is more likely a partition or an outage, and
 * re-replicating it would overload the rest. */
struct out_limits {
    int64_t spare;
    bool is_mass_failure;
    const char *down_zone; /* the last zone that was found to be entirely down, or NULL */
};

static struct out_limits out_limits_of(const struct topology_record *record) {
    uint32_t owners = 0, down = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        owners += record->members[i].weight != 0;
        down += record->members[i].weight != 0 && record->members[i].status == TOPOLOGY_DOWN;
    }
    return (struct out_limits){.spare = moves_spare_owners(record),
                               .is_mass_failure = 4 * down > owners};
}

static bool is_zone_down(const struct topology_record *record, struct out_limits *limits,
                         const char *zone) {
    if (limits->down_zone != NULL && strcmp(limits->down_zone, zone) == 0) {
        return true;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member->weight != 0 && member->status != TOPOLOGY_DOWN &&
            strcmp(member->zone, zone) == 0) {
            return false;
        }
    }
    limits->down_zone = zone;
    return true;
}

static bool is_replacement(const struct topology_record *record,
                           const struct topology_member *joiner) {
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (record->members[i].weight != 0 &&
            strcmp(record->members[i].token_name, joiner->token_name) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns why a member that has been down for long enough must stay, or NULL. */
static const char *out_obstacle(const struct topology_record *record, struct out_limits *limits,
                                const struct topology_member *member) {
    if (limits->spare <= 0) {
        return "too few members would remain";
    }
    if (member->weight == 0) {
        return is_replacement(record, member) ? "it is to replace another member" : NULL;
    }
    if (limits->is_mass_failure) {
        return "more than a quarter of the members are down";
    }
    return is_zone_down(record, limits, member->zone) ? "its whole zone is down" : NULL;
}

/* Members that were declared lost leave without a delay, and all together: one that stayed would
 * gain ranges, and the change would wait for it forever. */
static void take_out_lost(struct draft *draft) {
    const struct topology_record *record = &draft->record;
    int64_t count = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        count += member_role(&record->members[i]) == TOPOLOGY_ROLE_CONDEMNED;
    }
    if (count > 0 && count > moves_spare_owners(record)) {
        (void)draft_refuse(draft, HENGE_REFUSED,
                           "the lost members cannot be taken out, because too few would remain "
                           "for %u replicas; add or restart members",
                           record->replicas);
        return;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (member_role(&record->members[i]) == TOPOLOGY_ROLE_CONDEMNED) {
            moves_change_role(draft, &record->members[i], ROLE_EVICT, 0);
            draft_note(draft, "out", record->members[i].name);
        }
    }
}

static void take_out(const struct policy *policy, struct draft *draft) {
    const struct topology_record *record = &draft->record;
    if (record->is_held || policy->out_after_ms == UINT32_MAX) {
        return;
    }
    struct out_limits limits = out_limits_of(record);
    for (uint32_t i = 0; i < record->members_count; i++) {
        struct topology_member *member = &record->members[i];
        if (member->status != TOPOLOGY_DOWN || member->next_weight == 0) {
            continue;
        }
        /* A replacement that this draft has added has no watch yet. */
        const struct watch *watch = watches_find(draft->situation->watches, member->name);
        if (watch == NULL || watch->down_ns == TIME_NEVER ||
            !draft_is_due(draft, watch->down_ns + policy->out_after_ms * NS_PER_MS)) {
            continue;
        }
        const char *obstacle = out_obstacle(record, &limits, member);
        if (obstacle != NULL) {
            (void)draft_refuse(draft, HENGE_REFUSED,
                               "%s is down but is not taken out automatically, because %s; "
                               "`henge topology show` has the next step",
                               member->name, obstacle);
            continue;
        }
        limits.spare--;
        /* This cancels a join or a new weight, which the member asks for again if it returns. */
        if (member->weight == 0 || member->next_weight == member->asked_weight) {
            member->asked_weight = member->weight;
        }
        moves_change_role(draft, member, ROLE_REWEIGHT, 0);
        draft_note(draft, "out", member->name);
    }
}

/* --- What members ask for --- */

enum intent { INTENT_NONE, INTENT_JOIN, INTENT_WEIGHT, INTENT_DRAIN };

static enum intent intent_of(const struct topology_record *record, const struct peer *peer) {
    /* A weight that was lowered to shed load is not a request, because a member's health never
     * moves ranges. */
    if (!peer_follows(peer, record) ||
        (peer->gossip.is_reduced && peer->gossip.ring_state != HENGE_RING_DRAINING)) {
        return INTENT_NONE;
    }
    const struct topology_member *member = topology_record_find(record, peer->gossip.name);
    const uint16_t request = peer_request(peer);
    if (member != NULL && (member_is_excluded(member) || member->status == TOPOLOGY_DOWN ||
                           !peer_is_recorded(peer, member) || request == member->asked_weight)) {
        return INTENT_NONE;
    }
    if (member != NULL && member->weight != 0) {
        return request == 0 ? INTENT_DRAIN : INTENT_WEIGHT;
    }
    /* A JOINING member is still choosing its tokens, or is being damped. */
    return request != 0 && peer->gossip.ring_state == HENGE_RING_ACTIVE &&
                   !peer->gossip.is_failing && peer->blame == BLAME_NONE
               ? INTENT_JOIN
               : INTENT_NONE;
}

/* Grants this intent of the peers from index `first` up to `end`. */
static void grant(struct draft *draft, enum intent intent, size_t first, size_t end) {
    const struct survey *survey = draft->situation->survey;
    int64_t spare = moves_spare_owners(&draft->record);
    for (size_t i = first; i < end; i++) {
        const struct peer *peer = &survey->peers[i];
        if (intent_of(&draft->record, peer) != intent) {
            continue;
        }
        if (intent == INTENT_JOIN) {
            moves_join(draft, peer);
        } else if (intent == INTENT_DRAIN && spare-- <= 0) {
            (void)draft_refuse(draft, HENGE_REFUSED,
                               "%s cannot drain, because too few members would remain for %u "
                               "replicas; add a member",
                               peer->gossip.name, draft->record.replicas);
        } else {
            struct topology_member *member =
                topology_record_find(&draft->record, peer->gossip.name);
            member->asked_weight = peer_request(peer);
            moves_change_role(draft, member, ROLE_REWEIGHT, member->asked_weight);
            draft_note(draft, intent == INTENT_DRAIN ? "drain" : "weight", member->name);
        }
    }
}

/* Grants the intents up to `last` in one batch, if that is viable. */
static void grant_batch(struct draft *draft, enum intent last, size_t first, size_t end) {
    struct draft trial;
    if (draft_fork(draft, &trial)) {
        for (enum intent intent = INTENT_JOIN; intent <= last; intent++) {
            grant(&trial, intent, first, end);
        }
        keep_if_viable(draft, &trial);
    }
}

/* One request that is not viable must not hold up the others. */
static void grant_viable(struct draft *draft, enum intent last) {
    const struct survey *survey = draft->situation->survey;
    grant_batch(draft, last, 0, survey->count);
    for (size_t i = 0, attempts = 0;
         i < survey->count && attempts < SINGLE_ATTEMPTS_MAX && !draft_has_notes(draft); i++) {
        const enum intent intent = intent_of(&draft->record, &survey->peers[i]);
        if (intent != INTENT_NONE && intent <= last) {
            grant_batch(draft, last, i, i + 1);
            attempts++;
        }
    }
}

static void grant_intents(struct policy *policy, struct draft *draft) {
    const struct survey *survey = draft->situation->survey;
    const int64_t spare = moves_spare_owners(&draft->record);
    bool has_intents = false, is_grantable = false;
    for (size_t i = 0; i < survey->count; i++) {
        const enum intent intent = intent_of(&draft->record, &survey->peers[i]);
        has_intents |= intent != INTENT_NONE;
        is_grantable |= intent != INTENT_NONE && (intent != INTENT_DRAIN || spare > 0);
    }
    policy->asked_ns =
        is_grantable ? time_earlier(policy->asked_ns, draft->situation->now_ns) : TIME_NEVER;
    if (has_intents && (!is_grantable || draft_is_due(draft, policy->asked_ns + BATCH_NS))) {
        grant_viable(draft, INTENT_DRAIN);
    }
}

/* A member that has returned while it was being removed still has its ranges. If that change has
 * stalled, the member stays, because it may be needed to remove a member that has failed since. */
static void reinstate(struct draft *draft) {
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        struct topology_member *member = &draft->record.members[i];
        if (member_role(member) == TOPOLOGY_ROLE_LEAVING && member->status != TOPOLOGY_DOWN &&
            member->asked_weight != 0) {
            moves_change_role(draft, member, ROLE_REWEIGHT, member->weight);
            draft_note(draft, "reinstated", member->name);
        }
    }
}

static void repair(const struct policy *policy, struct draft *draft) {
    struct draft trial;
    if (draft_fork(draft, &trial)) {
        reinstate(&trial);
        take_out_lost(&trial);
        take_out(policy, &trial);
        keep_if_viable(draft, &trial);
    }
}

/* --- Changes that run in steps --- */

/* Between two steps, the goal takes in whatever has been waiting. Sets *is_progress unless the new
 * step would only wait for the same members as the old one. */
static enum henge_status take_step(struct policy *policy, struct draft *draft,
                                   const struct step_state *old, bool *is_progress) {
    struct step_result result;
    struct step_choice choice;
    if (!steps_switch(draft, &result)) {
        return HENGE_NO_MEMORY;
    }
    if (result.is_last) {
        stages_end(draft);
        *is_progress = true;
        return HENGE_OK;
    }
    enum henge_status status = requests_dequeue(draft);
    if (status != HENGE_OK) {
        return status;
    }
    repair(policy, draft);
    if (!draft_has_notes(draft)) {
        grant_viable(draft, INTENT_DRAIN);
    }
    status = steps_publish(draft, &choice);
    stages_prune(draft);
    *is_progress |= result.has_switched || draft_has_notes(draft) ||
                    !change_is_in_progress(&draft->record) ||
                    (choice.has_moves && !old->has_moves) ||
                    (choice.can_proceed && (old->is_blocked || choice.has_new_receiver));
    if (!draft_has_notes(draft)) {
        draft_note(draft, "step", NULL);
    }
    return status;
}

static enum henge_status advance_steps(struct policy *policy, struct draft *draft) {
    struct step_state state;
    struct draft trial;
    if (!steps_examine(draft, &state)) {
        return HENGE_NO_MEMORY;
    }
    bool is_progress = suspension_is_due(policy, draft, state.is_harmful);
    if (state.is_running && !is_progress) {
        return HENGE_OK;
    }
    if (!draft_fork(draft, &trial)) {
        return HENGE_NO_MEMORY;
    }
    const enum henge_status status = take_step(policy, &trial, &state, &is_progress);
    draft_conclude(draft, &trial, status == HENGE_OK && is_progress);
    return status;
}

/* Coordinators can have different targets, so they would disagree about which moves must wait. */
static bool is_rebalancing_due(const struct topology_record *record) {
    bool is_due = record->steps.is_uneven && !record->is_held;
    for (uint32_t i = 0; is_due && i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        is_due =
            member->weight == 0 || (member->status != TOPOLOGY_DOWN && !member_is_empty(member));
    }
    return is_due;
}

/* Starts the moves that an earlier change has postponed, or that an operator has requested. */
static enum henge_status rebalance(struct draft *draft) {
    struct topology_table target;
    enum henge_status status = assignment_target(draft, &target);
    status = status == HENGE_OK ? space_check_target(draft, &target) : status;
    if (status != HENGE_OK) {
        return status == HENGE_BUSY ? HENGE_OK : status;
    }
    struct step_choice choice;
    struct draft trial;
    if (!draft_fork(draft, &trial)) {
        return HENGE_NO_MEMORY;
    }
    draft_note(&trial, "rebalance", NULL);
    status = steps_publish(&trial, &choice);
    draft_conclude(draft, &trial, status == HENGE_OK && !choice.is_postponed);
    return status;
}

enum henge_status policy_advance(struct policy *policy, struct draft *draft) {
    const enum change_phase phase = change_phase_of(&draft->record);
    const bool is_changing = phase != PHASE_NONE;
    if (!watches_find_gainers(draft->situation->watches, draft->situation->survey, draft->base)) {
        return HENGE_NO_MEMORY;
    }
    if (is_changing) {
        policy->asked_ns = TIME_NEVER;
    }
    if (phase == PHASE_STEPPING) {
        return advance_steps(policy, draft);
    }
    if (phase == PHASE_PAUSED || (phase == PHASE_SINGLE && stages_switch(draft))) {
        return HENGE_OK;
    }
    enum henge_status status = HENGE_OK;
    if (is_changing) {
        status = suspension_advance(policy, draft);
    } else {
        policy->outage_ns = TIME_NEVER;
    }
    if (status == HENGE_OK && !draft_has_notes(draft)) {
        status = requests_dequeue(draft);
    }
    if (status != HENGE_OK || draft_has_notes(draft)) {
        return status == HENGE_OK ? stages_publish(draft) : status;
    }
    /* The member that has stalled the change cannot be removed until another one has joined. */
    if (stages_is_stalled(draft) && moves_need_a_joiner(&draft->record)) {
        grant_viable(draft, INTENT_JOIN);
    }
    if (!is_changing || (!draft_has_notes(draft) && stages_is_stalled(draft))) {
        repair(policy, draft);
    }
    if (!is_changing && !draft_has_notes(draft)) {
        grant_intents(policy, draft);
    }
    if (!is_changing && !draft_has_notes(draft)) {
        stages_prune(draft);
    }
    if (!is_changing && !draft_has_notes(draft) && is_rebalancing_due(&draft->record)) {
        return rebalance(draft);
    }
    return stages_publish(draft);
}
