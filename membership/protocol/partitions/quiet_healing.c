/* quiet_healing.c - see quiet_healing.h. */
#include "membership/protocol/partitions/quiet_healing.h"
#include "membership/protocol/liveness/challenge.h"
#include "membership/state/isolation.h"
#include "membership/state/suspicion.h"

void quiet_healing_returned(struct quiet_healing *healing, const struct node_state *state,
                            const struct member_transition *transition) {
    /* After a short partition, the other side's suspicions are still spreading. */
    if (!transition_ends_death(transition) && transition->before_age_ns < suspicion_min_ns(state)) {
        return;
    }
    if (state->now_ns >= healing->until_ns) {
        healing->returned = 0;
    }
    healing->until_ns = state->now_ns + HEALING_PERIODS * state->settings.probe_period_ns;
    healing->returned++;
}

uint32_t quiet_healing_members(const struct quiet_healing *healing,
                               const struct node_state *state) {
    const bool is_small =
        healing->returned + state->table.statuses[HENGE_DEAD] <= QUIET_RETURNS_MAX;
    return state->now_ns < healing->until_ns && is_small ? healing->returned : 0;
}

static bool has_lasted(const struct node_state *state, uint64_t duration_ns) {
    const struct suspicions *suspicions = &state->suspicions;
    for (uint32_t id = 0; id < suspicions->reached; id++) {
        const struct suspicion *suspicion = &suspicions->entries[id];
        if (suspicion->slot != NO_SLOT && suspicion->started_ns + duration_ns <= state->now_ns) {
            return true;
        }
    }
    /* The end of an isolation extends the suspicions, which hides their age. */
    return isolation_recent_ns(state) >= duration_ns;
}

void quiet_healing_refuted(struct quiet_healing *healing, const struct node_state *state) {
    const uint64_t min_ns = suspicion_min_ns(state);
    if (healing->challenged_ns + min_ns <= state->now_ns && has_lasted(state, min_ns)) {
        healing->challenged_ns = state->now_ns;
        healing->unchallenged = state->suspicions.reached;
    }
}

void quiet_healing_step(struct quiet_healing *healing, struct node_state *state) {
    for (; healing->unchallenged > 0; healing->unchallenged--) {
        const uint32_t slot = state->suspicions.entries[healing->unchallenged - 1].slot;
        /* On a congested link, a suspect has to wait for the usual challenges. */
        if (slot != NO_SLOT && node_state_may_repeat(state, slot, 1) &&
            !challenge_send(state, slot, member_at(state, slot)->version)) {
            return;
        }
    }
}

uint64_t quiet_healing_deadline(const struct quiet_healing *healing,
                                const struct node_state *state) {
    return healing->unchallenged > 0 ? state->now_ns + RETRY_NS : TIME_NEVER;
}
