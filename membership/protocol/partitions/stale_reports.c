/* stale_reports.c - see stale_reports.h. */
#include "membership/protocol/partitions/stale_reports.h"
#include "membership/state/owner_list.h"
#include "membership/state/suspicion.h"

static uint64_t settling_ns(const struct node_state *state) {
    return SETTLING_PERIODS * state->settings.probe_period_ns;
}

static bool is_within(const struct node_state *state, uint64_t at_ns, uint64_t duration_ns) {
    return at_ns != 0 && state->now_ns - at_ns < duration_ns;
}

uint64_t recent_returns_settle_ns(const struct recent_returns *returns,
                                  const struct node_state *state) {
    return returns->revived_ns != 0 ? returns->revived_ns + settling_ns(state) : 0;
}

void stale_reports_follow(struct recent_returns *returns, struct node_state *state, uint32_t slot,
                          const struct member_transition *transition, bool is_return) {
    struct slot *flags = &state->table.slots[slot];
    /* The mark is dated by the member's status, so a new status must not renew an expired mark. */
    flags->has_returned =
        is_return || (flags->has_returned && transition->before_age_ns < settling_ns(state));
    if (is_return || (transition_clears_suspicion(transition) &&
                      transition->before_age_ns >= suspicion_answer_ns(state))) {
        returns->last_ns = state->now_ns;
    }
    if (is_return && transition_ends_death(transition)) {
        const bool continues = state->now_ns < recent_returns_settle_ns(returns, state);
        returns->revived = continues ? returns->revived + 1 : 1;
        returns->revived_ns = state->now_ns;
    }
}

bool has_seen_no_fault(const struct recent_returns *returns, const struct node_state *state,
                       uint64_t since_ns) {
    return state->suspicions.count == 0 && returns->last_ns <= since_ns;
}

static bool is_silent(const struct node_state *state, uint32_t slot) {
    return member_at(state, slot)->status == HENGE_SUSPECT &&
           table_status_age_ns(&state->table, slot, state->now_ns) >=
               SILENT_PERIODS * state->settings.probe_period_ns;
}

static bool has_returned(const struct node_state *state, uint32_t slot) {
    return state->table.slots[slot].has_returned &&
           table_status_age_ns(&state->table, slot, state->now_ns) < settling_ns(state);
}

static bool is_away(const struct node_state *state, uint64_t name_hash) {
    const uint32_t slot = table_find(&state->table, name_hash);
    if (slot == NO_SLOT) {
        return missing_find(&state->owners->missing, name_hash) != NULL ||
               tombstones_find(&state->tombstones, name_hash) != NULL;
    }
    return member_at(state, slot)->status >= HENGE_DEAD || is_silent(state, slot) ||
           has_returned(state, slot);
}

bool member_is_witness(const struct node_state *state, uint64_t name_hash) {
    const uint32_t slot = table_find(&state->table, name_hash);
    return slot != NO_SLOT && !is_away(state, name_hash) &&
           owner_list_includes(state->owners, owner_list_electorate(state->owners), slot);
}

static bool is_credible(const struct node_state *state, uint64_t name_hash) {
    const uint32_t slot = table_find(&state->table, name_hash);
    return !is_away(state, name_hash) &&
           (slot == NO_SLOT || member_at(state, slot)->status != HENGE_SUSPECT);
}

/* During a partition and just after it, an unknown member may have joined the other side. */
static bool may_be_on_other_side(const struct recent_returns *returns,
                                 const struct node_state *state, uint64_t name_hash) {
    return table_find(&state->table, name_hash) == NO_SLOT &&
           (state->owners->kinds[MISSING_DEAD] > 0 ||
            state->now_ns < recent_returns_settle_ns(returns, state));
}

static bool is_healthy(const struct node_state *state, uint32_t slot) {
    return member_at(state, slot)->status == HENGE_ALIVE && !has_returned(state, slot);
}

bool report_may_be_stale(const struct recent_returns *returns, const struct node_state *state,
                         uint32_t slot, const struct update *update, uint64_t sender) {
    if (!is_credible(state, sender)) {
        return true;
    }
    if (is_silent(state, slot)) {
        return false;
    }
    if (state->settings.profile->is_suspicion_verified && is_healthy(state, slot) &&
        may_be_on_other_side(returns, state, sender)) {
        return true;
    }
    /* A DEAD names no reporters. During another fault or just after it, it may have been started by
     * a member whose absence went unnoticed here. */
    if (update->liveness.status == HENGE_DEAD) {
        return (is_within(state, returns->last_ns, suspicion_min_ns(state)) &&
                !has_returned(state, slot)) ||
               (member_at(state, slot)->status == HENGE_ALIVE && state->suspicions.count > 0);
    }
    /* A member that reaches both sides forwards the other side's suspicions. */
    return update->reporters_count > 0 && !is_credible(state, update->reporters[0]);
}
