/* flap_damping.c - see flap_damping.h. */
#include "membership/protocol/liveness/flap_damping.h"
#include "base/hash.h"
#include "membership/state/isolation.h"
#include "membership/state/node_state.h"

void flap_damping_init(struct flap_damping *damping) {
    *damping = (struct flap_damping){.active_ns = TIME_NEVER};
}

/* How long an unhealthy or isolated node stays out of the ring. */
static uint64_t quarantine_ns(const struct node_state *state) {
    return QUARANTINE_PERIODS * state->settings.probe_period_ns;
}

static bool is_held(const struct flap_damping *damping) {
    return damping->active_ns != TIME_NEVER;
}

bool flap_damping_keeps_out(const struct flap_damping *damping) {
    return is_held(damping) || damping->is_unreachable;
}

static void forget_old_flaps(struct flap_damping *damping, uint64_t now_ns) {
    uint64_t forgotten = (now_ns - damping->flapped_ns) / FLAP_FORGOTTEN_NS;
    damping->flaps -= forgotten < damping->flaps ? (uint32_t)forgotten : damping->flaps;
}

static void start_hold(struct flap_damping *damping, struct node_state *state, uint64_t least_ns) {
    forget_old_flaps(damping, state->now_ns);
    uint64_t hold_ns = state->settings.rejoin_hold_ns;
    for (uint32_t i = 0; i < damping->flaps && hold_ns < REJOIN_HOLD_MAX_NS; i++) {
        hold_ns *= 2;
    }
    hold_ns = hold_ns < REJOIN_HOLD_MAX_NS ? hold_ns : REJOIN_HOLD_MAX_NS;
    damping->hold_ns = hold_ns > least_ns ? hold_ns : least_ns;
    damping->flaps++;
    damping->flapped_ns = state->now_ns;
    damping->active_ns = state->now_ns + damping->hold_ns;
}

void flap_damping_removed(struct flap_damping *damping, struct node_state *state,
                          bool is_new_death) {
    /* An unreachable node is already out of the ring. */
    if (state->settings.rejoin_hold_ns == 0 || damping->is_unreachable) {
        return;
    }
    /* Each death doubles the hold only once. */
    if (is_held(damping) && !is_new_death) {
        flap_damping_restart_hold(damping, state);
        return;
    }
    uint64_t most_ns = quarantine_ns(state);
    uint64_t away_ns = 2 * isolation_recent_ns(state);
    start_hold(damping, state, away_ns < most_ns ? away_ns : most_ns);
}

static void quarantine_self(struct flap_damping *damping, struct node_state *state) {
    uint64_t least_ns = quarantine_ns(state);
    bool is_known = is_held(damping) && damping->hold_ns >= least_ns;
    if (state->settings.rejoin_hold_ns > 0 && !is_known && node_state_is_active(state)) {
        start_hold(damping, state, least_ns);
    }
}

/* True if the recorded suspicions come from enough distinct reporters and addresses. */
static bool has_enough_reporters(const struct quarantine *quarantine) {
    uint32_t reporters = 0, senders = 0;
    for (uint32_t i = 0; i < QUARANTINE_SUSPICIONS; i++) {
        bool is_new_reporter = true, is_new_sender = true;
        for (uint32_t j = 0; j < i; j++) {
            is_new_reporter &= quarantine->last[j].reporter != quarantine->last[i].reporter;
            is_new_sender &= quarantine->last[j].sender != quarantine->last[i].sender;
        }
        reporters += is_new_reporter;
        senders += is_new_sender;
    }
    return reporters >= QUARANTINE_REPORTERS && senders >= QUARANTINE_REPORTERS;
}

static bool is_countable(const struct quarantine *quarantine, const struct node_state *state,
                         const struct update *update) {
    const uint32_t latest = (quarantine->next + QUARANTINE_SUSPICIONS - 1) % QUARANTINE_SUSPICIONS;
    const uint64_t latest_ns = quarantine->last[latest].at_ns;
    if (!state->settings.profile->has_self_quarantine || update->reporters_count == 0 ||
        update->liveness.version < quarantine->version ||
        (latest_ns != 0 && state->now_ns - latest_ns < state->settings.probe_period_ns)) {
        return false;
    }
    const uint32_t slot = table_find(&state->table, update->reporters[0]);
    return slot != NO_SLOT && member_at(state, slot)->status == HENGE_ALIVE;
}

/* Records a suspicion of this node. Returns true if they are frequent enough to count as
 * unhealthy. */
static bool is_unhealthy(struct quarantine *quarantine, const struct node_state *state,
                         const struct update *update, const struct henge_address *sender) {
    /* Refuted suspicions are expected if the application tolerates stalls. */
    if (state->settings.tolerance_ns != 0 || !is_countable(quarantine, state, update)) {
        return false;
    }
    quarantine->version = update->liveness.version + 1;
    quarantine->last[quarantine->next] =
        (struct suspicion_report){.at_ns = state->now_ns,
                                  .reporter = update->reporters[0],
                                  .sender = hash64(sender, sizeof(*sender)),
                                  .suspicions = state->suspicions.begun};
    quarantine->next = (quarantine->next + 1) % QUARANTINE_SUSPICIONS;
    const struct suspicion_report *oldest = &quarantine->last[quarantine->next];
    if (oldest->at_ns == 0 || state->now_ns - oldest->at_ns > quarantine_ns(state) ||
        !has_enough_reporters(quarantine)) {
        return false;
    }
    uint64_t of_others = state->suspicions.begun - oldest->suspicions;
    /* Routers probe mostly owners, so their faults are not spread over all members. */
    const enum group peers = state->table.slots[0].owns_keys ? GROUP_OWNERS : GROUP_MEMBERS;
    uint64_t others = state->owners->groups[peers].alive + state->owners->groups[peers].suspect - 1;
    return QUARANTINE_OUTLIER * of_others <= QUARANTINE_SUSPICIONS * others;
}

void flap_damping_suspected(struct flap_damping *damping, struct node_state *state,
                            const struct update *update, const struct incoming_message *incoming,
                            bool is_refuted) {
    if (update->liveness.status != HENGE_DEAD &&
        is_unhealthy(&damping->quarantine, state, update, &incoming->source->address)) {
        quarantine_self(damping, state);
    }
    if (!is_refuted) {
        flap_damping_restart_hold(damping, state);
    }
}

void flap_damping_reachable(struct flap_damping *damping, struct node_state *state,
                            bool is_reachable) {
    if (state->settings.rejoin_hold_ns == 0 || damping->is_unreachable == !is_reachable) {
        return;
    }
    damping->is_unreachable = !is_reachable;
    if (is_reachable) {
        damping->flaps = 0; /* they were all caused by being unreachable */
        start_hold(damping, state, 0);
    }
}

void flap_damping_restart_hold(struct flap_damping *damping, struct node_state *state) {
    if (is_held(damping)) {
        damping->active_ns = state->now_ns + damping->hold_ns;
    }
}

void flap_damping_new_generation(struct flap_damping *damping, bool has_left) {
    if (has_left) {
        damping->active_ns = TIME_NEVER;
    }
    damping->quarantine = (struct quarantine){.next = 0};
}

void flap_damping_end_hold(struct flap_damping *damping) {
    damping->active_ns = TIME_NEVER;
}

void flap_damping_end(struct flap_damping *damping) {
    damping->is_unreachable = false;
    damping->active_ns = TIME_NEVER;
}

void flap_damping_step(struct flap_damping *damping, const struct node_state *state) {
    /* An isolated node would not receive a suspicion, so its hold restarts. */
    if (is_held(damping) && state->isolation.is_isolated && state->table.live_count > 0) {
        damping->active_ns = state->now_ns + damping->hold_ns;
    }
    if (damping->active_ns <= state->now_ns) {
        damping->active_ns = TIME_NEVER;
    }
}

uint64_t flap_damping_deadline(const struct flap_damping *damping) {
    return damping->active_ns;
}
