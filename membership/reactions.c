/* membership/reactions.c - merges updates and triggers the reactions to each change.
 *
 * The modules in protocol/ are independent of each other, so this file calls them after a merge.
 * `react` runs all reactions to an update about another member. membership_apply_to_self does so
 * for an update about this node, and membership_forget for a member that leaves the table. */
#include "base/assert.h"
#include "base/mutant.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/state/suspicion.h"

/* What was merged, and where it came from. */
struct merge_cause {
    const struct update *update;
    const struct record_fields *fields; /* the update's record, or NULL */
    enum merge_origin origin;
    const struct incoming_message *incoming; /* NULL for a local finding or command */
    bool is_shared_death;                    /* see GOSSIP_SHARED_DEATH */
};

/* True if this node should gossip the change. */
static bool should_gossip(struct membership *membership, const struct merge_cause *cause,
                          const struct merge_result *result) {
    const struct member_transition *transition = &result->transition;
    const enum merge_origin origin = cause->origin;
    /* The tree delivers a record by itself. But if it has overtaken the gossip about a change of
     * liveness, this node would otherwise drop out of that. */
    if (cause->incoming != NULL && cause->incoming->is_on_tree &&
        transition_only_replaces_record(transition)) {
        return false;
    }
    /* Records from a snapshot or a sync are not gossiped, since other nodes can fetch them in the
     * same way. The exceptions cannot wait for that. A suspicion must reach the suspect, a revival
     * every node that considers the member dead, and a restart every node that is about to. */
    if (origin == MERGE_SYNC) {
        const bool is_urgent =
            transition_revives_slot(transition) || transition_replaces_process(transition);
        return membership->state.settings.profile->is_sync_full || result->is_downgraded ||
               (is_urgent && !transition_ends_waiting(transition));
    }
    /* The members of a join burst are announced together, in an OFFER. */
    if (transition_admits(transition) && !transition_refutes_death(transition) &&
        transition->after.status == HENGE_ALIVE) {
        return !lazy_push_holds_back(&membership->lazy_push, &membership->state);
    }
    /* A member that was not suspected disseminates its new version itself. */
    return origin != MERGE_DIRECT || transition->before.status != HENGE_ALIVE ||
           transition->after.status != HENGE_ALIVE;
}

static enum gossip_reduction reduction_of(const struct membership *membership,
                                          const struct merge_cause *cause,
                                          const struct member_transition *transition) {
    if (transition_only_raises_version(transition) &&
        quiet_healing_members(&membership->quiet_healing, &membership->state) > 0) {
        return GOSSIP_HEALING;
    }
    return cause->is_shared_death ? GOSSIP_SHARED_DEATH : GOSSIP_UNREDUCED;
}

static enum crossing crossing_of(const struct node_state *state, const struct merge_cause *cause) {
    return cause->incoming != NULL && cause->incoming->header.type != MESSAGE_JOIN
               ? targets_crossing_from(state, cause->incoming->header.source_name_hash)
               : CROSSING_FULL;
}

/* Notifies a process that its name now belongs to another address, since it no longer receives
 * gossip. About LOSER_NOTIFIERS members cluster-wide send this notice. If all copies are lost, a
 * SYNC reaches the process. */
static void notify_loser(struct membership *membership, const struct merge_result *result) {
    struct node_state *state = &membership->state;
    bool is_notifier = result->rivalry == RIVALRY_CONFLICT ||
                       random_below(&state->random, table_size(&state->table)) < LOSER_NOTIFIERS;
    if (!is_notifier || !token_bucket_take(&state->replies, state->now_ns)) {
        return;
    }
    struct update held = merge_update_of(state, result->slot, true);
    (void)message_send_update(state, &held, &result->loser);
}

/* Notifies a member that this node considers it dead, after a peer's table has shown it alive in
 * the same generation. The member must raise its version before the two tables can converge. Only a
 * SYNC triggers this notice, so notices cannot loop. */
static void notify_dead(struct membership *membership, const struct update *received,
                        const struct record_fields *fields) {
    struct node_state *state = &membership->state;
    const struct update death = merge_held_update(state, received->name_hash, false);
    if (received->liveness.status >= HENGE_DEAD || death.liveness.status != HENGE_DEAD ||
        death.liveness.generation != received->liveness.generation ||
        !token_bucket_take(&state->notices, state->now_ns)) {
        return;
    }
    (void)message_send_update(state, &death, &fields->address);
}

static void react_to_change(struct membership *membership, const struct merge_cause *cause,
                            const struct merge_result *result) {
    struct node_state *state = &membership->state;
    const struct member_transition *transition = &result->transition;
    partition_healing_former_add(&membership->partition_healing, state, &result->dropped);
    if (transition->after.status != HENGE_DEAD) {
        const bool is_live = transition->after.status != HENGE_LEFT;
        partition_healing_forget(&membership->partition_healing, cause->update->name_hash,
                                 is_live ? &member_at(state, result->slot)->record->address : NULL);
    }
    if (result->vacated.family != 0 && seeds_contain(&membership->join.seeds, &result->vacated)) {
        state->counters.seeds_vacated++;
    }
    /* A member that is not in the table needs only its tombstone passed on. */
    if (transition->to == HELD_IN_TOMBSTONE) {
        if (cause->origin != MERGE_SYNC) {
            gossip_tombstone(&membership->gossip, state, cause->update, crossing_of(state, cause));
        }
        return;
    }
    release_check_follow(&membership->release_check, state, result->slot);
    returns_react(membership, result->slot, transition);
    if (transition->from == HELD_IN_TABLE && transition->before.status == HENGE_ALIVE &&
        (transition->after.status == HENGE_SUSPECT || transition->after.status == HENGE_DEAD)) {
        owners_member_suspected(membership->owners);
    }
    predecessors_follow(&membership->predecessors, state, membership_known_side(membership),
                        cause->update->name_hash, transition);
    const bool is_from_peer = cause->origin == MERGE_GOSSIP || cause->origin == MERGE_SYNC;
    if (is_from_peer && transition->after.status == HENGE_SUSPECT &&
        !membership->refutation.is_suspected) {
        suspicion_check_reported(&membership->suspicion_check, state, result->slot);
    }
    if (should_gossip(membership, cause, result)) {
        gossip_enqueue(&membership->gossip, state, result->slot, transition,
                       reduction_of(membership, cause, transition), crossing_of(state, cause));
    }
}

/* A peer's update can call for a reaction even if it has changed nothing here. */
static void react_to_message(struct membership *membership, const struct merge_cause *cause,
                             const struct merge_result *result) {
    struct node_state *state = &membership->state;
    const struct pulls *pulls = &membership->anti_entropy.pulls;
    const bool is_sync = cause->origin == MERGE_SYNC;
    if (is_sync && result->is_table_full) {
        anti_entropy_table_full(&membership->anti_entropy, state);
    }
    if (transition_admits(&result->transition)) {
        death_times_discovered(&membership->death_times, state, pulls, result->slot,
                               cause->incoming);
    }
    if (is_sync && cause->update->liveness.status == HENGE_DEAD) {
        death_times_receive(&membership->death_times, state, pulls, cause->update, cause->incoming);
    }
    if (result->rivalry != RIVALRY_NONE) {
        notify_loser(membership, result);
    }
    if (is_sync && result->outcome == MERGE_BEHIND && cause->fields != NULL) {
        notify_dead(membership, cause->update, cause->fields);
    }
}

/* Runs all reactions to an update about another member, in order. */
static void react(struct membership *membership, const struct merge_cause *cause,
                  const struct merge_result *result) {
    if (result->outcome == MERGE_CHANGED) {
        react_to_change(membership, cause, result);
        owners_member_changed(membership->owners);
    }
    if (cause->incoming != NULL) {
        react_to_message(membership, cause, result);
    }
}

struct merge_result membership_merge(struct membership *membership, const struct update *update,
                                     enum merge_origin origin) {
    const struct merge_cause cause = {.update = update, .origin = origin};
    struct merge_result result = merge_update(&membership->state, update, NULL, origin, 0);
    react(membership, &cause, &result);
    return result;
}

/* An operator has evicted this generation. The node does not refute that, and only a new join
 * brings it back. */
static struct merge_result accept_eviction(struct membership *membership,
                                           const struct update *eviction) {
    struct node_state *state = &membership->state;
    if (!node_state_is_active(state)) {
        return (struct merge_result){.outcome = MERGE_SAME, .slot = 0};
    }
    state->own_proof = eviction->proof;
    membership->refutation.is_suspected = false;
    merge_self(state, &eviction->liveness, NULL);
    membership->leave.state = LEAVE_DONE;
    if (membership->join.state == JOIN_IN_PROGRESS) {
        membership->join.state = JOIN_IDLE;
    }
    return (struct merge_result){.outcome = MERGE_CHANGED, .slot = 0};
}

/* Runs all reactions to another node's update about this one, in order. */
struct merge_result membership_apply_to_self(struct membership *membership,
                                             const struct update *update,
                                             const struct record_fields *fields,
                                             const struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    const struct self_finding finding =
        refutation_receive(&membership->refutation, state, update, fields, incoming->source);
    if (finding.is_evicted) {
        return accept_eviction(membership, update);
    }
    if (update->liveness.generation < membership->name_conflict.first_generation) {
        succession_note_predecessor(&membership->name_conflict.succession, state, update->liveness,
                                    fields != NULL ? &fields->address : NULL);
    }
    if (finding.is_name_conflict) {
        name_conflict_ask(&membership->name_conflict, state, &fields->address,
                          update->liveness.generation);
    }
    if (finding.is_suspicion && update->liveness.status == HENGE_DEAD) {
        returns_declared_dead(membership, update, incoming->header.source_name_hash);
    }
    if (finding.is_suspicion) {
        flap_damping_suspected(&membership->flap_damping, state, update, incoming,
                               finding.is_refuted);
    }
    return (struct merge_result){.outcome = finding.outcome, .slot = 0};
}

/* A peer that was away for a long time may report members that have since died and been forgotten,
 * so its records of unknown members are held back. Records from an explicit join are merged, and so
 * are those of an offered join burst, just as if they had been gossiped. */
static bool is_held_back(struct membership *membership, const struct update *update,
                         const struct record_fields *fields,
                         const struct incoming_message *incoming) {
    const struct node_state *state = &membership->state;
    const bool is_from_burst =
        pull_is_active(&membership->anti_entropy.pulls, state, PULL_FOR_OFFER) &&
        stale_peer_check_is_recent(state, update);
    return membership->join.state != JOIN_IN_PROGRESS && !is_from_burst &&
           stale_peer_check_holds_back(&membership->identity_queries, &membership->state, update,
                                       fields, incoming->header.source_name_hash);
}

/* Returns the subject of a SUSPECT or DEAD that may be out of date, and NO_SLOT for any other
 * update. A peer's table may be of any age, and gossip may come from the other side of a
 * partition. */
static uint32_t subject_of_stale_report(const struct membership *membership,
                                        const struct update *update, enum merge_origin origin,
                                        uint64_t sender) {
    const struct node_state *state = &membership->state;
    const uint8_t status = update->liveness.status;
    if ((status != HENGE_SUSPECT && status != HENGE_DEAD) || update->name_hash == sender) {
        return NO_SLOT;
    }
    const uint32_t slot = table_find(&state->table, update->name_hash);
    return slot != NO_SLOT &&
                   (origin == MERGE_SYNC ||
                    report_may_be_stale(&membership->recent_returns, state, slot, update, sender))
               ? slot
               : NO_SLOT;
}

/* A stale report does not count against an ALIVE member until that has been challenged. Returns
 * true if it must not be merged now. */
static bool defer_report(struct membership *membership, uint32_t slot, const struct update *update,
                         uint64_t sender) {
    struct node_state *state = &membership->state;
    const struct member *member = member_at(state, slot);
    return state->settings.profile->is_suspicion_verified && !MUTANT(STALE_REPORTS_MERGED) &&
           member->status == HENGE_ALIVE &&
           member_generation(member) == update->liveness.generation &&
           member->version <= update->liveness.version &&
           challenges_defer(&membership->challenges, state, update, sender);
}

/* The fields of the update's record, or NULL if it has none. */
static const struct record_fields *fields_of(const struct update *update,
                                             struct record_fields *fields) {
    if (update->known != NULL) {
        record_fields_of(update->known, fields);
    }
    return update->encoded != NULL ? fields : NULL;
}

static struct merge_result merge_received(struct membership *membership,
                                          const struct update *update,
                                          struct record_fields *scratch, enum merge_origin origin,
                                          const struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    if (origin == MERGE_SYNC) {
        state->counters.records_received++;
    } else {
        state->counters.updates_received++;
    }
    if (update->notice.kind != NOTICE_NONE) {
        returns_receive_notice(membership, update, fields_of(update, scratch), incoming);
        return (struct merge_result){.outcome = MERGE_SAME, .slot = NO_SLOT};
    }
    if (origin == MERGE_SYNC && !owners_accept_synced(membership->owners, update)) {
        return (struct merge_result){.outcome = MERGE_SAME, .slot = NO_SLOT};
    }
    const uint32_t repeated = merge_repeated_slot(state, update);
    if (repeated != NO_SLOT) {
        return (struct merge_result){.outcome = MERGE_SAME, .slot = repeated};
    }
    const struct record_fields *fields = fields_of(update, scratch);
    if (update->name_hash == state->name_hash) {
        return membership_apply_to_self(membership, update, fields, incoming);
    }
    if ((origin == MERGE_SYNC && is_held_back(membership, update, fields, incoming)) ||
        member_check_holds_back(&membership->identity_queries, state, update, fields, incoming) ||
        resumption_holds_back(state, update, fields)) {
        return (struct merge_result){.outcome = MERGE_SAME, .slot = NO_SLOT};
    }
    const uint64_t sender = incoming->header.source_name_hash;
    const uint32_t subject = subject_of_stale_report(membership, update, origin, sender);
    if (subject != NO_SLOT && defer_report(membership, subject, update, sender)) {
        return (struct merge_result){.outcome = MERGE_SAME, .slot = NO_SLOT};
    }
    if (subject != NO_SLOT && update->liveness.status == HENGE_DEAD) {
        origin = MERGE_SYNC; /* so that it counts only as a suspicion */
    }
    struct merge_result result = merge_update(state, update, fields, origin, sender);
    state->counters.updates_applied += result.outcome == MERGE_CHANGED;
    const struct merge_cause cause = {
        .update = update, .fields = fields, .origin = origin, .incoming = incoming};
    react(membership, &cause, &result);
    return result;
}

struct merge_result membership_apply(struct membership *membership, const struct update *update,
                                     struct record_fields *fields, enum merge_origin origin,
                                     const struct incoming_message *incoming) {
    /* The fields point into the stored record, so retain it while they are in use. */
    (void)record_retain(update->known);
    struct merge_result result = merge_received(membership, update, fields, origin, incoming);
    record_release(membership->state.record_pool, update->known);
    return result;
}

bool membership_declare_dead(struct membership *membership, uint32_t slot) {
    struct node_state *state = &membership->state;
    const struct member *member = member_at(state, slot);
    struct update update = {
        .name_hash = member->record->name_hash,
        .liveness = {member_generation(member), member->version, .status = HENGE_DEAD}};
    const struct merge_cause cause = {.update = &update,
                                      .origin = MERGE_DETECTED,
                                      .is_shared_death = suspicion_expiry_is_shared(state, slot)};
    struct merge_result result = merge_update(state, &update, NULL, MERGE_DETECTED, 0);
    if (result.outcome == MERGE_REFUSED) {
        return false;
    }
    ASSERT(result.outcome == MERGE_CHANGED);
    state->counters.verdicts++;
    react(membership, &cause, &result);
    return true;
}

void membership_forget(struct membership *membership, uint32_t slot) {
    gossip_drop(&membership->gossip, slot);
    const struct former_peer dropped = merge_forget(&membership->state, slot);
    partition_healing_former_add(&membership->partition_healing, &membership->state, &dropped);
}
