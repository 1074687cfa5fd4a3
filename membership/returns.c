/* membership/returns.c - handles the return of a member that was considered dead, both on the nodes
 * that observe it and on the member itself. Connects sides.h, absence.h, return_notice.h,
 * resumption.h, death_times.h and flap_damping.h. */
#include "membership/membership_internal.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/suspicion.h"

/* True if the member's process has been running without this node knowing, unlike one that has just
 * restarted. Clock skew can only cause a needless notice, or omit one for a short absence. */
static bool has_run_for(const struct node_state *state, const struct member *member,
                        uint64_t duration_ns) {
    return member_generation(member) + duration_ns / NS_PER_MS < node_state_wall_ms(state);
}

/* True if an unknown member may be one whose tombstone this node has dropped. */
static bool may_be_forgotten(const struct membership *membership, const struct member *member) {
    const struct node_state *state = &membership->state;
    return state->tombstones.has_dropped_dead &&
           (has_run_for(state, member, state->settings.tombstone_ns) ||
            partition_healing_is_former(&membership->partition_healing, &member->record->address));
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

static void notice_schedule(struct membership *membership, const struct member *member,
                            const struct member_transition *transition) {
    struct node_state *state = &membership->state;
    const bool is_refuted = transition_refutes_death(transition);
    const uint64_t dead_ns =
        transition_ends_death(transition) ? transition->before_age_ns : TIME_NEVER;
    const struct own_side side =
        absence_side(&membership->absence, &membership->sides, state, dead_ns);
    /* Older releases see only the status, and would accept a DEAD from a minority at face value. */
    const bool is_authoritative = is_refuted && side.is_majority && side.members > 1;
    const struct return_notice notice = {.name_hash = member->record->name_hash,
                                         .liveness = {member_generation(member),
                                                      is_refuted ? transition->before.version : 0,
                                                      is_authoritative ? HENGE_DEAD : HENGE_ALIVE},
                                         .dead_ms = update_age_ms(dead_ns),
                                         .was_kept = was_kept(membership, member, dead_ns),
                                         .voters = (uint16_t)side.voters,
                                         .side = (uint16_t)side.members,
                                         .kind = is_refuted ? NOTICE_RETURNED : NOTICE_FOUND};
    return_notices_add(&membership->return_notices, state, &notice);
}

/* A member that was DEAD, or not in the table, is live now. */
static void react_to_arrival(struct membership *membership, uint32_t slot,
                             const struct member_transition *transition) {
    struct node_state *state = &membership->state;
    const struct member *member = member_at(state, slot);
    const bool is_new = transition_admits(transition);
    const bool was_dead = transition_ends_death(transition);
    if (was_dead && membership->topology != NULL) {
        topology_spread_returned(membership->topology, state, slot);
    }
    const bool knows_deaths =
        was_dead || membership->sides.lost_ns != 0 || state->tombstones.has_dropped_dead;
    const bool was_running =
        knows_deaths && has_run_for(state, member, 2 * dissemination_bound_ns(state));
    const bool is_found = was_running && (was_dead || may_be_forgotten(membership, member));
    /* An ordinary join or restart needs no notice. */
    if (!transition_refutes_death(transition) && !is_found) {
        if (is_new) {
            sides_discovered(&membership->sides, state, slot, was_running);
        }
        if (was_dead) {
            sides_recovered(&membership->sides, state, slot);
        }
        return;
    }
    /* A node that has only just learned of the death, perhaps from a stale table, has no
     * evidence. */
    if (was_dead && transition->is_before_unconfirmed) {
        return;
    }
    sides_returned(&membership->sides, state, slot,
                   is_new ? TIME_NEVER : transition->before_age_ns);
    notice_schedule(membership, member, transition);
    /* As in a join burst, pulls deliver this many records sooner than gossip. */
    if (membership->sides.returned.members > JOIN_BURST_MEMBERS) {
        anti_entropy_repaired(&membership->anti_entropy, state);
    }
}

void returns_react(struct membership *membership, uint32_t slot,
                   const struct member_transition *transition) {
    struct node_state *state = &membership->state;
    if (transition_is_death(transition)) {
        sides_lost(&membership->sides, state, slot);
    } else if (transition_is_leave(transition)) {
        sides_left(&membership->sides, state, slot);
    } else if (transition_clears_suspicion(transition) && transition->before_age_ns > 0) {
        sides_refuted(&membership->sides, state, slot, transition->before_age_ns);
    } else if (transition_ends_death(transition) ||
               (transition_admits(transition) && transition->after.status < HENGE_DEAD)) {
        react_to_arrival(membership, slot, transition);
    }
}

static void absence_apply(struct membership *membership, struct absence_result result,
                          uint64_t sender) {
    struct node_state *state = &membership->state;
    if (result.was_in_minority) {
        death_times_want(&membership->death_times, state, sender,
                         2 * dissemination_bound_ns(state));
    }
    if (result.was_removed) {
        flap_damping_removed(&membership->flap_damping, state, result.is_new_death);
    }
}

void returns_declared_dead(struct membership *membership, const struct update *death,
                           uint64_t sender) {
    absence_apply(membership,
                  absence_declared_dead(&membership->absence, &membership->sides,
                                        &membership->state, death, sender),
                  sender);
}

static void receive_resume(struct membership *membership, const struct record_fields *former,
                           const struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    if (former->generation >= member_generation(member_own(state)) ||
        !node_state_is_active(state)) {
        return;
    }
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
        absence_apply(
            membership,
            absence_notified(&membership->absence, &membership->sides, state, update, sender),
            sender);
    }
}
