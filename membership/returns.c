/* membership/returns.c - handles the return of a member that was considered dead, both on the nodes
 * that observe it and on the member itself. Connects absence.h, return_notice.h,
 * stale_reports.h, resumption.h, death_times.h, place.h and flap_damping.h. */
#include "membership/membership_internal.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/owner_list.h"
#include "membership/state/suspicion.h"

const struct side_history *membership_known_side(const struct membership *membership) {
    return owners_are_settling(membership->owners) ? NULL : owners_side_history(membership->owners);
}

/* True if the member's process has been running without this node knowing, unlike one that has just
 * restarted. Clock skew can only cause a needless notice, or omit one for a short absence. */
static bool has_run_for(const struct node_state *state, const struct member *member,
                        uint64_t duration_ns) {
    return member_generation(member) + duration_ns / NS_PER_MS < node_state_wall_ms(state);
}

/* True if the member has returned while the ring without it was still waiting for other suspects. A
 * rejoin hold would then move its keys for the first time. */
static bool was_kept(const struct membership *membership, const struct member *member,
                     uint64_t dead_ns) {
    const struct node_state *state = &membership->state;
    return member->record->ring_state == HENGE_RING_ACTIVE &&
           dead_ns < state->settings.removal_delay_ns +
                         suspicion_max_ns(state, table_size(&state->table)) &&
           membership->comparison.ring_ns != 0 &&
           dead_ns < state->now_ns - membership->comparison.ring_ns;
}

/* True if a new process follows one that has no place in this node's ring. A member that was away
 * with it may still offer it that place (resumption.h), so the process has to be notified. */
static bool follows_removal(const struct node_state *state, const struct member *member,
                            const struct member_transition *transition) {
    const bool is_router =
        !record_has_weight(member->record) && member->record->ring_state != HENGE_RING_DRAINING;
    return node_state_keeps_dead_owners(state) && !state->owners->is_placed && !is_router &&
           (transition->before.is_removed || transition->before.status == HENGE_LEFT) &&
           transition->after.status < HENGE_DEAD &&
           transition->after.generation != transition->before.generation &&
           !transition->is_before_unconfirmed;
}

static void notice_schedule(struct membership *membership, const struct member *member,
                            const struct member_transition *transition) {
    struct node_state *state = &membership->state;
    const bool is_refuted = transition_refutes_death(transition);
    const uint64_t dead_ns = transition->before_age_ns;
    /* A router may reach both sides. If the majority had the member dead, its voters say so. */
    const bool had_majority =
        owner_list_includes(state->owners, owner_list_electorate(state->owners), 0) &&
        has_had_majority_since(owners_side_history(membership->owners),
                               absence_relevant_since(state, dead_ns, state->now_ns));
    const struct return_notice notice = {
        .name_hash = member->record->name_hash,
        .liveness = {member_generation(member), is_refuted ? transition->before.version : 0,
                     .status = HENGE_ALIVE},
        .dead_ms = update_age_ms(dead_ns),
        .was_kept = was_kept(membership, member, dead_ns),
        .was_removed = transition->before.is_removed || follows_removal(state, member, transition),
        .had_majority = had_majority,
        .kind = is_refuted ? NOTICE_RETURNED : NOTICE_FOUND};
    return_notices_add(&membership->return_notices, state, &notice);
}

/* True if this node is in contact again with a member that has been running in the meantime. An
 * ordinary join or restart is no return. */
static bool is_return(const struct node_state *state, const struct member *member,
                      const struct member_transition *transition) {
    const bool was_silent =
        transition_clears_suspicion(transition) &&
        transition->before_age_ns >= SILENT_PERIODS * state->settings.probe_period_ns;
    return (was_silent || transition_ends_death(transition)) &&
           (transition->after.generation == transition->before.generation ||
            has_run_for(state, member, 2 * dissemination_bound_ns(state)));
}

/* True if an unknown member seems to have joined the other side of a partition. */
static bool is_from_other_side(const struct membership *membership, const struct member *member,
                               const struct member_transition *transition) {
    const struct node_state *state = &membership->state;
    return transition->from == HELD_NOWHERE && !state->owners->is_forming &&
           (state->now_ns < recent_returns_settle_ns(&membership->recent_returns, state) ||
            (state->owners->kinds[MISSING_DEAD] > 0 &&
             has_run_for(state, member, 2 * dissemination_bound_ns(state))));
}

static void apply_report(struct membership *membership, const struct death_report *report) {
    struct node_state *state = &membership->state;
    const struct absence_result result =
        absence_reported(&membership->absence, state, owners_side_history(membership->owners),
                         &membership->recent_returns, report);
    /* The node catches up on what it has missed, once the members have returned. */
    if (result.is_new_absence) {
        const uint64_t delay_ns = 2 * dissemination_bound_ns(state);
        death_times_want(&membership->death_times, state, report->reporter, delay_ns);
        owners_were_absent(membership->owners, delay_ns);
    }
    if (result.was_removed) {
        place_lost(&membership->place, state);
        flap_damping_removed(&membership->flap_damping, state, result.is_new_death);
    }
}

/* True if this node, in a minority, has found an owner that started long ago without it. That owner
 * may know nothing of this node, and then sends no notice. */
static bool may_be_forgotten(const struct membership *membership, uint32_t slot,
                             const struct member_transition *transition) {
    const struct node_state *state = &membership->state;
    return owners_side_history(membership->owners)->current == SIDE_MINORITY &&
           !owners_are_settling(membership->owners) &&
           transition->after.generation != transition->before.generation &&
           owner_list_includes(state->owners, GROUP_OWNERS, slot) &&
           has_run_for(state, member_at(state, slot),
                       SETTLING_PERIODS * state->settings.probe_period_ns);
}

void returns_react(struct membership *membership, uint32_t slot,
                   const struct member_transition *transition) {
    struct node_state *state = &membership->state;
    const struct member *member = member_at(state, slot);
    const bool has_returned =
        is_return(state, member, transition) && !transition_ends_waiting(transition);
    stale_reports_follow(&membership->recent_returns, state, slot, transition,
                         has_returned || is_from_other_side(membership, member, transition));
    if (has_returned) {
        owners_healed(membership->owners);
        quiet_healing_returned(&membership->quiet_healing, state, transition);
    }
    if (may_be_forgotten(membership, slot, transition)) {
        apply_report(membership, &(struct death_report){.reporter = member->record->name_hash,
                                                        .returned_ns = state->now_ns});
    }
    if (!has_returned && follows_removal(state, member, transition)) {
        notice_schedule(membership, member, transition);
    }
    if (!transition_ends_death(transition)) {
        return;
    }
    if (membership->topology != NULL) {
        topology_spread_returned(membership->topology, state, slot);
    }
    /* A node that has only just learned of the death, perhaps from a stale table, has no
     * evidence. */
    if (!has_returned || transition->is_before_unconfirmed) {
        return;
    }
    notice_schedule(membership, member, transition);
    /* As in a join burst, pulls deliver this many records sooner than gossip. */
    if (membership->recent_returns.revived > JOIN_BURST_MEMBERS) {
        anti_entropy_repaired(&membership->anti_entropy, state);
    }
}

/* A DEAD does not state its sender's side. A notice that does follows when this node is back. */
void returns_declared_dead(struct membership *membership, const struct update *death,
                           uint64_t sender) {
    const struct death_report report = {.reporter = sender,
                                        .is_of_majority = death->liveness.is_removed,
                                        .versions = death->liveness.version + 1};
    apply_report(membership, &report);
}

static void receive_return_notice(struct membership *membership, const struct update *update,
                                  uint64_t sender) {
    const struct node_state *state = &membership->state;
    /* Even a claim that rests on a shorter list may be right, since owners may have left. But a
     * member that has not heard of its eviction yet speaks for no majority. */
    const bool had_majority = update->notice.had_majority &&
                              merge_held_update(state, sender, false).proof.kind != PROOF_EVICTED;
    struct death_report report;
    if (update->notice.kind == NOTICE_FOUND && update->notice.was_removed && had_majority &&
        node_state_is_active(state)) {
        own_record_forgo_place(membership);
    }
    if (absence_read_notice(state, update, sender, had_majority, &report)) {
        apply_report(membership, &report);
    }
}

static void receive_resume(struct membership *membership, const struct record_fields *former,
                           const struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    if (former->generation >= member_generation(member_own(state)) ||
        !node_state_is_active(state)) {
        return;
    }
    const struct liveness predecessor = {former->generation, 0, .status = HENGE_ALIVE};
    succession_note_predecessor(&membership->name_conflict.succession, state, predecessor,
                                &former->address);
    own_record_resume(membership, former);
    const struct update own = merge_update_of(state, 0, true);
    /* If allocation failed, the record is still provisional, and sending it would start a loop. */
    if (!resumption_is_provisional(member_own(state)->record->payload_version) &&
        token_bucket_take(&state->replies, state->now_ns)) {
        (void)message_send_update(state, &own, &incoming->source->address);
    }
}

void returns_receive_notice(struct membership *membership, const struct update *update,
                            const struct record_fields *fields,
                            const struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    const uint64_t sender = incoming->header.source_name_hash;
    const uint8_t kind = update->notice.kind;
    if (kind == NOTICE_ACK && update->name_hash == sender) {
        return_notices_acknowledged(&membership->return_notices, state, update);
    }
    if (update->name_hash != state->name_hash || incoming->source->stream != 0) {
        return;
    }
    if (kind == NOTICE_RESUME && fields != NULL) {
        receive_resume(membership, fields, incoming);
    }
    if ((kind == NOTICE_RETURNED || kind == NOTICE_FOUND) &&
        update->liveness.generation == member_generation(member_own(state))) {
        return_notice_acknowledge(state, update, incoming);
        receive_return_notice(membership, update, sender);
    }
}
