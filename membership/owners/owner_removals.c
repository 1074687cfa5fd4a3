/* owner_removals.c - see owner_removals.h. */
#include "membership/owners/owner_removals.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/owners/removal_plan.h"
#include "membership/state/dead_owners.h"
#include "membership/state/suspicion.h"

/* How long joiners that become ACTIVE together take to hear of each other. */
enum { ACTIVATION_PERIODS = 5 };

struct kept_owners {
    uint32_t count;
    uint32_t vacant;       /* those without a substitute */
    uint64_t oldest_ns;    /* the age of the first death */
    uint64_t inherited_ns; /* when this node last learned of one that it has not seen alive */
};

static uint64_t age_of(const struct node_state *state, uint32_t slot) {
    return table_status_age_ns(&state->table, slot, state->now_ns);
}

/* This node cannot know whether the cluster that has lost this owner has had a majority since. */
static uint64_t inherited_ns(const struct node_state *state, uint32_t slot) {
    const struct missing_member *entry =
        missing_find(&state->owners->missing, member_at(state, slot)->record->name_hash);
    return entry->is_inherited && !MUTANT(INHERITED_OWNER_REMOVED) ? entry->noted_ns : 0;
}

static struct kept_owners count_kept(const struct node_state *state) {
    struct kept_owners kept = {0};
    for (uint32_t index = 0, slot; (slot = dead_owners_next(state, &index)) != NO_SLOT;) {
        if (!member_at(state, slot)->is_removed) {
            kept.count++;
            kept.vacant +=
                !dead_owner_is_replaced(state, slot) || MUTANT(REPLACED_OWNERS_ARE_OUTAGE);
            kept.oldest_ns = max_of(kept.oldest_ns, age_of(state, slot));
            kept.inherited_ns = max_of(kept.inherited_ns, inherited_ns(state, slot));
        }
    }
    return kept;
}

bool owner_removals_may_be_stale(const struct node_state *state, uint64_t majority_ns) {
    const uint64_t held_ns = state->now_ns - min_of(majority_ns, state->now_ns);
    return held_ns < node_state_settling_ns(state) && count_kept(state).oldest_ns > held_ns;
}

/* How far apart the deaths of one fault can be. An exited process gets no tolerance. */
static uint64_t fault_ns(const struct node_state *state) {
    enum { FAULT_SUSPICIONS = 2 };
    return state->settings.tolerance_ns + FAULT_SUSPICIONS * suspicion_min_ns(state);
}

/* One fault gives one ring, so the members that are due wait for those that died just after. */
static bool awaits_same_fault(const struct node_state *state, const struct removal_plan *plan) {
    const uint64_t delay_ns = state->settings.removal_delay_ns;
    uint64_t last_due_ns = TIME_NEVER, first_pending_ns = 0; /* both are ages */
    for (uint32_t i = 0; i < plan->count; i++) {
        const uint64_t age_ns = age_of(state, plan->candidates[i].slot);
        if (plan->candidates[i].limit == REMOVAL_ALLOWED && age_ns >= delay_ns) {
            last_due_ns = min_of(last_due_ns, age_ns);
        } else if (plan->candidates[i].limit == REMOVAL_ALLOWED) {
            first_pending_ns = max_of(first_pending_ns, age_ns + 1);
        }
    }
    const bool is_any_pending =
        first_pending_ns > 0 || state->owners->groups[GROUP_OWNERS].suspect > 0;
    return is_any_pending && last_due_ns < first_pending_ns + fault_ns(state);
}

static void carry_out(struct owner_removals *removals, struct node_state *state, bool may_remove,
                      removal_function *remove, void *context) {
    const uint64_t members = hash64_pair(state->table.fingerprint, state->owners->changes);
    struct removal_plan plan;
    if (members == removals->planned || !removal_plan_create(&plan, state)) {
        return;
    }
    may_remove = may_remove && (!awaits_same_fault(state, &plan) || MUTANT(REMOVALS_NOT_BATCHED));
    bool is_final = true;
    removals->limit = REMOVAL_ALLOWED;
    for (uint32_t i = 0; i < plan.count; i++) {
        const struct removal_candidate *candidate = &plan.candidates[i];
        const bool is_due = age_of(state, candidate->slot) >= state->settings.removal_delay_ns;
        is_final &= is_due && candidate->limit != REMOVAL_ALLOWED;
        if (is_due && candidate->limit != REMOVAL_ALLOWED) {
            removals->limit = candidate->limit;
        } else if (is_due && may_remove) {
            remove(context, candidate->slot);
        }
    }
    /* The rest may be kept for days, and need no new plan until some member changes. */
    removals->planned = is_final ? members : 0;
    removal_plan_destroy(&plan, state);
}

static void withhold(struct owner_removals *removals, enum removal_limit limit) {
    removals->limit = limit;
    removals->planned = 0;
}

void owner_removals_step(struct owner_removals *removals, struct node_state *state,
                         uint64_t majority_ns, removal_function *remove, void *context) {
    if (state->table.joining < removals->joining) {
        removals->review_ns = state->now_ns + ACTIVATION_PERIODS * state->settings.probe_period_ns;
    }
    removals->joining = state->table.joining;
    if (!node_state_keeps_dead_owners(state) || state->table.statuses[HENGE_DEAD] == 0) {
        withhold(removals, REMOVAL_ALLOWED);
        return;
    }
    if (removals->review_ns > state->now_ns) {
        return;
    }
    removals->review_ns = state->now_ns + state->settings.probe_period_ns;
    const uint64_t delay_ns = state->settings.removal_delay_ns;
    const struct kept_owners kept = count_kept(state);
    const struct head_count live = state->owners->groups[GROUP_OWNERS];
    const uint32_t owners = live.alive + live.suspect + kept.vacant;
    const bool is_outage = are_too_many_down(kept.vacant, owners) && !MUTANT(REMOVALS_UNBOUNDED);
    removals->outage_ns = is_outage ? state->now_ns : removals->outage_ns;
    majority_ns = MUTANT(REMOVED_IN_MINORITY) ? 0 : majority_ns;
    if (kept.count == 0 || kept.oldest_ns < delay_ns) {
        withhold(removals, REMOVAL_ALLOWED);
    } else if (majority_ns == TIME_NEVER) {
        withhold(removals, REMOVAL_NO_MAJORITY);
    } else if (is_outage && !MUTANT(REMOVED_IN_MINORITY)) {
        withhold(removals, REMOVAL_TOO_MANY_DOWN);
    } else {
        const uint64_t since_ns =
            max_of(max_of(majority_ns, removals->outage_ns), kept.inherited_ns);
        /* A router may reach both sides of a partition, and suspects may be part of an outage. */
        const bool may_remove = state->now_ns - since_ns >= delay_ns &&
                                !owner_removals_may_be_stale(state, majority_ns) &&
                                (state->table.slots[0].owns_keys || MUTANT(REMOVED_BY_ROUTER)) &&
                                !are_too_many_down(kept.vacant + live.suspect, owners);
        const bool is_forced = MUTANT(REMOVED_IN_MINORITY) || MUTANT(REMOVALS_UNBOUNDED);
        carry_out(removals, state, may_remove || is_forced, remove, context);
    }
}

uint64_t owner_removals_deadline(const struct owner_removals *removals,
                                 const struct node_state *state) {
    return node_state_keeps_dead_owners(state) && state->table.statuses[HENGE_DEAD] > 0
               ? removals->review_ns
               : TIME_NEVER;
}

uint64_t owner_removals_authority_delay_ns(const struct node_state *state) {
    return max_of(state->settings.removal_delay_ns, node_state_settling_ns(state));
}
