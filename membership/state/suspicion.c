/* membership/state/suspicion.c - see suspicion.h. */
#include "membership/state/suspicion.h"
#include "base/assert.h"
#include "base/logarithm.h"
#include "base/min_max.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/node_state.h"
#include "membership/state/reporter_limits.h"

enum {
    ANSWERS_PER_PERIOD = 4, /* the timeout of a challenge */
    STALL_PERIODS = 3       /* a process that stalls for less is never declared dead */
};

uint64_t suspicion_timeout_ns(uint32_t confirmations, uint32_t k, uint64_t min_ns,
                              uint64_t max_ns) {
    if (k == 0 || confirmations >= k) {
        return min_ns;
    }
    double share = logarithm_natural((double)confirmations + 1) / logarithm_natural((double)k + 1);
    uint64_t timeout = max_ns - (uint64_t)((double)(max_ns - min_ns) * share);
    return timeout < min_ns ? min_ns : timeout;
}

void suspicions_init(struct node_state *state) {
    bool is_confirmed = state->settings.profile->is_suspicion_confirmed;
    state->suspicions = (struct suspicions){.memory = state->memory,
                                            .by_slot = map_of(state->memory, HENGE_MEMORY_MEMBER),
                                            .free_first = NO_SLOT,
                                            .next_ns = TIME_NEVER,
                                            .reporters_max = is_confirmed ? REPORTERS_MAX : 1,
                                            .others = {.memory = state->memory}};
}

void suspicions_deinit(struct suspicions *suspicions) {
    memory_release(suspicions->memory, suspicions->entries,
                   suspicions->capacity * sizeof(*suspicions->entries), HENGE_MEMORY_MEMBER);
    map_deinit(&suspicions->by_slot);
    reporter_limits_deinit(&suspicions->others);
}

/* Each member has at most one suspicion, so members_max bounds this array too. */
bool suspicions_reserve(struct suspicions *suspicions) {
    return map_reserve(&suspicions->by_slot) &&
           (suspicions->free_first != NO_SLOT ||
            memory_grow_array(suspicions->memory, &suspicions->entries, &suspicions->capacity,
                              suspicions->reached, TABLE_SLOTS_MAX, sizeof(*suspicions->entries),
                              HENGE_MEMORY_MEMBER));
}

uint32_t suspicion_of(const struct suspicions *suspicions, uint32_t slot) {
    const uint32_t *id = map_find(&suspicions->by_slot, slot);
    return id != NULL ? *id : NO_SLOT;
}

void suspicion_start(struct suspicions *suspicions, uint32_t slot, uint64_t now_ns) {
    uint32_t id = suspicions->free_first;
    if (id != NO_SLOT) {
        suspicions->free_first = suspicions->entries[id].next_free;
    } else {
        ASSERT(suspicions->reached < suspicions->capacity);
        id = suspicions->reached++;
    }
    suspicions->entries[id] = (struct suspicion){.started_ns = now_ns,
                                                 .gossiped_ns = now_ns,
                                                 .challenged_ns = now_ns,
                                                 .slot = slot,
                                                 .next_free = NO_SLOT};
    (void)map_set(&suspicions->by_slot, slot, id); /* cannot fail: already reserved */
    suspicions->count++;
    suspicions->begun++;
    suspicions->next_ns = 0; /* computed by the next pass */
}

void suspicion_end(struct suspicions *suspicions, uint32_t id) {
    ASSERT(suspicions->entries[id].slot != NO_SLOT);
    (void)map_remove(&suspicions->by_slot, suspicions->entries[id].slot);
    suspicions->entries[id].slot = NO_SLOT;
    suspicions->entries[id].next_free = suspicions->free_first;
    suspicions->free_first = id;
    if (--suspicions->count == 0) {
        suspicions->next_ns = TIME_NEVER;
        suspicions->is_watermark_wanted = false;
    }
}

bool suspicion_has(const struct suspicions *suspicions, uint32_t id, uint64_t reporter) {
    const struct suspicion *suspicion = &suspicions->entries[id];
    for (size_t i = 0; i < suspicion->reporters_count; i++) {
        if (suspicion->reporters[i] == reporter) {
            return true;
        }
    }
    return false;
}

void suspicions_shift(struct suspicions *suspicions, uint64_t gap_ns, uint64_t now_ns) {
    for (uint32_t id = 0; id < suspicions->reached; id++) {
        uint64_t *started_ns = &suspicions->entries[id].started_ns;
        *started_ns = now_ns - *started_ns > gap_ns ? *started_ns + gap_ns : now_ns;
    }
    if (suspicions->next_ns != TIME_NEVER) {
        suspicions->next_ns = 0;
    }
}

void suspicions_thaw(struct suspicions *suspicions, uint64_t frozen_ns, uint64_t now_ns) {
    for (uint32_t id = 0; id < suspicions->reached; id++) {
        uint64_t from_ns = suspicions->entries[id].started_ns;
        from_ns = from_ns > frozen_ns ? from_ns : frozen_ns;
        suspicions->entries[id].started_ns += now_ns > from_ns ? now_ns - from_ns : 0;
        suspicions->entries[id].unanswered_ns = 0;
    }
    if (suspicions->next_ns != TIME_NEVER) {
        suspicions->next_ns = 0;
    }
}

uint32_t suspicions_by(const struct suspicions *suspicions, uint64_t reporter) {
    uint32_t count = 0;
    for (uint32_t id = 0; id < suspicions->reached; id++) {
        count += suspicions->entries[id].slot != NO_SLOT && suspicion_has(suspicions, id, reporter);
    }
    return count;
}

/* A reporter counts only while it is ALIVE itself. */
static bool is_eligible(const struct node_state *state, uint64_t reporter) {
    if (!state->settings.profile->vets_reporters) {
        return true;
    }
    uint32_t slot = table_find(&state->table, reporter);
    return slot != NO_SLOT && member_at(state, slot)->status == HENGE_ALIVE;
}

/* Adds a reporter that is not yet in the set. In a full set, an eligible reporter replaces an
 * ineligible one. Otherwise a member whose first reporters have died would stay suspected
 * forever. */
static bool add_reporter(struct node_state *state, struct suspicion *suspicion, uint64_t reporter) {
    uint32_t at = suspicion->reporters_count;
    if (at == state->suspicions.reporters_max) {
        for (at = 0;
             at < suspicion->reporters_count && is_eligible(state, suspicion->reporters[at]);) {
            at++;
        }
        if (at == suspicion->reporters_count || !is_eligible(state, reporter)) {
            return false;
        }
    } else {
        suspicion->reporters_count++;
    }
    suspicion->reporters[at] = reporter;
    state->suspicions.next_ns = 0;
    return true;
}

/* The first reporter starts the suspicion, and the others confirm it. */
bool suspicion_add_reporters(struct node_state *state, uint32_t slot, const struct update *update) {
    struct suspicions *suspicions = &state->suspicions;
    uint32_t id = suspicion_of(&state->suspicions, slot);
    bool is_weighed = state->settings.profile->vets_reporters;
    bool is_new = false;
    for (size_t i = 0; i < update->reporters_count; i++) {
        uint64_t reporter = update->reporters[i];
        bool is_first = suspicions->entries[id].reporters_count == 0;
        /* A member cannot report itself, and each reporter counts once. */
        if (reporter == update->name_hash || suspicion_has(suspicions, id, reporter)) {
            continue;
        }
        if (is_weighed && reporter != state->name_hash &&
            !reporter_limits_spend(&suspicions->others, reporter, is_first,
                                   state->settings.probe_period_ns, state->now_ns)) {
            continue;
        }
        is_new |= add_reporter(state, &suspicions->entries[id], reporter);
    }
    return is_new;
}

/* The time for a suspicion to reach all members and its refutation to come back. */
static uint64_t refutation_time(const struct node_state *state, uint32_t size) {
    return 2 * dissemination_bound_of_size(state, size);
}

/* The size is 0 on a node that has been evicted, and has no live peer. */
static double magnitude_of(uint32_t size) {
    return logarithm_decimal((double)max_of(size, 1U));
}

static uint64_t min_of_size(const struct node_state *state, uint32_t size) {
    uint64_t period = state->settings.probe_period_ns;
    uint32_t alpha = state->settings.profile->suspicion_alpha;
    if (alpha > 0) { /* memberlist's timeout grows with the cluster size */
        double scale = magnitude_of(size);
        return (uint64_t)((double)(alpha * period) * (scale < 1 ? 1 : scale));
    }
    uint64_t refuted_ns = refutation_time(state, size) + period;
    uint64_t stall_ns = STALL_PERIODS * period;
    return refuted_ns > stall_ns ? refuted_ns : stall_ns;
}

/* The minimum timeout for a member whose host reports a closed port, meaning that the process has
 * exited rather than stalled. It may be about to restart, however, and a brief restart should not
 * move keys. That happens more often in a larger cluster, which therefore waits longer. From 1,000
 * members up, this equals the normal minimum. */
static uint64_t exited_min_of_size(const struct node_state *state, uint32_t size, uint64_t min_ns) {
    uint64_t period = state->settings.probe_period_ns;
    uint64_t scaled_ns = (uint64_t)(magnitude_of(size) * (double)period);
    uint64_t refuted_ns = refutation_time(state, size) + period / 4;
    uint64_t exited_ns = scaled_ns > refuted_ns ? scaled_ns : refuted_ns;
    return exited_ns < min_ns ? exited_ns : min_ns;
}

static uint64_t max_for_min(const struct node_state *state, uint64_t min_ns) {
    uint32_t factor = state->settings.suspicion_max_factor;
    return min_ns * (factor == 0 ? 1 : factor);
}

/* The time for the longest tolerated stall to end, and for the refutation to reach all members. */
static uint64_t tolerated_of_size(const struct node_state *state, uint32_t size) {
    const uint64_t tolerance_ns = state->settings.tolerance_ns;
    return tolerance_ns == 0 ? 0 : tolerance_ns + refutation_time(state, size);
}

uint64_t suspicion_min_ns(const struct node_state *state) {
    return min_of_size(state, table_size(&state->table));
}

uint64_t suspicion_max_ns(const struct node_state *state, uint32_t size) {
    return max_of(max_for_min(state, min_of_size(state, size)), tolerated_of_size(state, size));
}

struct suspicion_timeouts suspicion_timeouts(const struct node_state *state) {
    const uint32_t size = table_size(&state->table);
    const uint64_t min_ns = min_of_size(state, size);
    return (struct suspicion_timeouts){.min_ns = min_ns,
                                       .max_ns = max_for_min(state, min_ns),
                                       .exited_min_ns = exited_min_of_size(state, size, min_ns),
                                       .tolerated_ns = tolerated_of_size(state, size)};
}

void suspicion_probed(struct node_state *state, uint32_t slot, bool is_unreachable,
                      bool is_port_closed) {
    uint32_t id = suspicion_of(&state->suspicions, slot);
    if (id == NO_SLOT) {
        return;
    }
    struct suspicion *suspicion = &state->suspicions.entries[id];
    if (is_unreachable && state->settings.profile->has_self_quarantine) {
        suspicion->unreachable_ns = state->now_ns;
    }
    suspicion->is_port_closed = is_port_closed && state->settings.profile->uses_closed_port;
    if (suspicion->unanswered_ns == 0) {
        suspicion->unanswered_ns = state->now_ns;
    }
    state->suspicions.next_ns = 0;
}

uint64_t suspicion_answer_ns(const struct node_state *state) {
    return state->settings.probe_period_ns / ANSWERS_PER_PERIOD;
}

void suspicion_challenged(struct node_state *state, uint32_t slot) {
    struct suspicion *suspicion =
        &state->suspicions.entries[suspicion_of(&state->suspicions, slot)];
    suspicion->challenged_ns = state->now_ns;
    suspicion->unanswered_ns = state->now_ns + suspicion_answer_ns(state);
}

void suspicion_asked(struct node_state *state, uint32_t slot, bool is_answered) {
    const uint32_t id = suspicion_of(&state->suspicions, slot);
    if (id == NO_SLOT) {
        return;
    }
    struct suspicion *suspicion = &state->suspicions.entries[id];
    suspicion->silent_ns = is_answered ? 0 : state->now_ns;
    if (is_answered) { /* restart the timeout */
        suspicion->started_ns = state->now_ns;
        suspicion->unreachable_ns = 0;
    }
    state->suspicions.next_ns = 0;
}

bool suspicion_expiry_is_shared(const struct node_state *state, uint32_t slot) {
    const struct suspicion *suspicion =
        &state->suspicions.entries[suspicion_of(&state->suspicions, slot)];
    const uint64_t timeout_ns =
        max_of(suspicion_min_ns(state), tolerated_of_size(state, table_size(&state->table)));
    return !suspicion->is_port_closed || suspicion->started_ns + timeout_ns <= state->now_ns;
}

uint32_t suspicion_eligible_reporters(const struct node_state *state,
                                      const struct suspicion *suspicion) {
    if (!state->settings.profile->vets_reporters) {
        return suspicion->reporters_count > 0 ? suspicion->reporters_count : 1;
    }
    uint32_t count = 0;
    for (size_t i = 0; i < suspicion->reporters_count; i++) {
        count += is_eligible(state, suspicion->reporters[i]);
    }
    return count;
}
