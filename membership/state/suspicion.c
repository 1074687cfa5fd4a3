/* membership/state/suspicion.c - see suspicion.h. */
#include "membership/state/suspicion.h"
#include "base/assert.h"
#include "base/logarithm.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/node_state.h"

enum {
    SUSPICIONS_PER_PERIOD = 2,
    CONFIRMATIONS_PER_PERIOD = 10,
    BURST_OWN = 1, /* in periods */
    BURST_OTHER = 2,
    /* Including the failed probe, a process must stall for 1.2 periods before a suspicion is
     * firm. */
    FIRM_PERIOD_PERCENT = 90,
    ANSWERS_PER_PERIOD = 4,     /* the timeout of a challenge */
    SUSPICIONS_PER_PASS_MS = 8, /* each of these delays the next pass by a millisecond */
    ZONE_FIRM_MIN = 8,          /* firm suspicions that show the failure of a zone */
    STALL_PERIODS = 3           /* a process that stalls for less is never declared dead */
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

/* `periods` is the burst size. */
static bool rate_limit_spend(struct suspicion_rate_limit *budget, bool is_first, uint32_t periods,
                             uint64_t period_ns, uint64_t now_ns) {
    uint64_t *empty_ns = is_first ? &budget->begun_ns : &budget->confirmed_ns;
    uint64_t each_ns = period_ns / (is_first ? SUSPICIONS_PER_PERIOD : CONFIRMATIONS_PER_PERIOD);
    uint64_t from_ns = *empty_ns > now_ns ? *empty_ns : now_ns;
    if (from_ns + each_ns > now_ns + periods * period_ns) {
        return false;
    }
    *empty_ns = from_ns + each_ns;
    return true;
}

static uint64_t last_ns(const struct suspicion_rate_limit *budget) {
    return budget->begun_ns > budget->confirmed_ns ? budget->begun_ns : budget->confirmed_ns;
}

void reporter_limits_deinit(struct suspicion_rate_limits *budgets) {
    memory_release(budgets->memory, budgets->entries, budgets->count * sizeof(*budgets->entries),
                   HENGE_MEMORY_MEMBER);
}

/* Returns this reporter's entry, or else an unused one, a new one, or the least recently active
 * one. Returns NULL if the first entry cannot be allocated. */
static struct suspicion_rate_limit *entry_for(struct suspicion_rate_limits *budgets,
                                              uint64_t reporter) {
    struct suspicion_rate_limit *oldest = budgets->entries;
    for (uint32_t i = 0; i < budgets->count; i++) {
        struct suspicion_rate_limit *entry = &budgets->entries[i];
        if (entry->reporter == reporter) {
            return entry;
        }
        if (last_ns(entry) < last_ns(oldest)) {
            oldest = entry;
        }
    }
    if (oldest != NULL && last_ns(oldest) == 0) {
        return oldest;
    }
    const uint32_t first = budgets->count;
    return memory_grow_array(budgets->memory, &budgets->entries, &budgets->count, first,
                             REPORTERS_TRACKED_MAX, sizeof(*oldest), HENGE_MEMORY_MEMBER)
               ? &budgets->entries[first]
               : oldest;
}

bool reporter_limits_spend(struct suspicion_rate_limits *budgets, uint64_t reporter, bool is_first,
                           uint64_t period_ns, uint64_t now_ns) {
    struct suspicion_rate_limit *found = entry_for(budgets, reporter);
    if (found == NULL) {
        return false;
    }
    if (found->reporter != reporter) {
        *found = (struct suspicion_rate_limit){.reporter = reporter};
    }
    return rate_limit_spend(found, is_first, BURST_OTHER, period_ns, now_ns);
}

bool suspicions_spend(struct node_state *state, bool is_first) {
    return !state->settings.profile->vets_reporters ||
           rate_limit_spend(&state->suspicions.own, is_first, BURST_OWN,
                            state->settings.probe_period_ns, state->now_ns);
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

static uint64_t min_of_size(const struct node_state *state, uint32_t size) {
    uint64_t period = state->settings.probe_period_ns;
    uint32_t alpha = state->settings.profile->suspicion_alpha;
    if (alpha > 0) { /* memberlist's timeout grows with the cluster size */
        double scale = logarithm_decimal((double)size);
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
    uint64_t scaled_ns = (uint64_t)(logarithm_decimal((double)size) * (double)period);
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

static uint32_t eligible_reporters(const struct node_state *state,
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

static uint32_t confirmations_possible(const struct node_state *state) {
    uint32_t size = table_size(&state->table);
    uint32_t k = size > 2 ? size - 2 : 0;
    k = k > CONFIRMATIONS_MAX ? CONFIRMATIONS_MAX : k;
    return state->settings.profile->is_suspicion_confirmed ? k : 0;
}

static bool is_unreachable_for_all(const struct node_state *state,
                                   const struct suspicion *suspicion) {
    return suspicion->unreachable_ns != 0 &&
           eligible_reporters(state, suspicion) > confirmations_possible(state);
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

/* How long before the timeout the final challenge is due: one to two answer times. Nodes differ in
 * this, so that the first answer is gossiped before a thousand others ask. */
static uint64_t challenge_lead_ns(const struct node_state *state) {
    const uint64_t answer_ns = suspicion_answer_ns(state);
    return answer_ns + answer_ns / 256 * (state->name_hash % 256);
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

/* When this suspicion expires, or TIME_NEVER if it has no eligible reporter. Reporters are counted
 * only if that could change the next deadline; otherwise the result may be too early. */
static uint64_t expiry_time(const struct node_state *state, const struct suspicion *suspicion,
                            const struct suspicion_scan *scan) {
    if (is_unreachable_for_all(state, suspicion)) {
        return suspicion->unreachable_ns;
    }
    uint64_t min_ns = suspicion->is_port_closed ? scan->exited_min_ns : scan->min_ns;
    uint64_t first_ns = suspicion->started_ns + min_ns;
    if (first_ns > state->now_ns + challenge_lead_ns(state) &&
        first_ns - challenge_lead_ns(state) >= scan->next_ns) {
        return first_ns;
    }
    uint32_t reporters = eligible_reporters(state, suspicion);
    if (reporters == 0 || MUTANT(SUSPICION_ENDLESS)) {
        return TIME_NEVER;
    }
    uint32_t k = confirmations_possible(state);
    if (reporters > k) {
        return first_ns;
    }
    return suspicion->started_ns +
           suspicion_timeout_ns(reporters - 1, k, scan->min_ns, scan->max_ns);
}

/* When to recheck a suspicion that has too few reporters. The suspect may have refuted it, with
 * only this node missing the refutation. */
static uint64_t recheck_time(struct node_state *state, struct suspicion *suspicion, uint64_t min_ns,
                             bool can_expire, bool *is_due_out) {
    if (!state->settings.profile->is_suspicion_verified ||
        (can_expire && suspicion->reporters_count == state->suspicions.reporters_max)) {
        return TIME_NEVER;
    }
    if (suspicion->gossiped_ns + min_ns <= state->now_ns) {
        suspicion->gossiped_ns = state->now_ns;
        *is_due_out = true;
    }
    return suspicion->gossiped_ns + min_ns;
}

/* Returns another zone that has ZONE_FIRM_MIN firm suspicions, or NAME_NONE. This is a majority
 * vote (Boyer and Moore), so firm suspicions that are spread over zones do not count. */
static uint32_t find_failed_zone(const struct node_state *state) {
    const struct suspicions *suspicions = &state->suspicions;
    uint32_t zone = NAME_NONE, lead = 0;
    for (uint32_t id = 0; id < suspicions->reached && lead < ZONE_FIRM_MIN; id++) {
        const struct suspicion *suspicion = &suspicions->entries[id];
        if (suspicion->slot != NO_SLOT && suspicion->is_firm) {
            const uint32_t own = member_at(state, suspicion->slot)->record->zone_number;
            zone = lead == 0 ? own : zone;
            lead = own == zone ? lead + 1 : lead - 1;
        }
    }
    return lead == ZONE_FIRM_MIN && zone != member_own(state)->record->zone_number ? zone
                                                                                   : NAME_NONE;
}

uint64_t suspicions_deadline(const struct suspicions *suspicions) {
    return time_later(suspicions->next_ns, suspicions->paced_ns);
}

/* Nearly every update calls for a pass, so the work during a mass failure would be quadratic.
 * Passes over many suspicions are therefore spaced out, by up to the time of one network hop. */
static uint64_t pass_interval_ns(const struct node_state *state) {
    return min_of(state->suspicions.count / SUSPICIONS_PER_PASS_MS * NS_PER_MS,
                  state->settings.probe_period_ns / HOPS_PER_PERIOD);
}

bool suspicions_scan_begin(struct node_state *state, struct suspicion_scan *scan,
                           uint64_t watermark_ns, uint64_t frozen_until_ns) {
    struct suspicions *suspicions = &state->suspicions;
    if (suspicions_deadline(suspicions) > state->now_ns && !suspicions->is_watermark_wanted) {
        return false;
    }
    if (state->isolation.is_frozen) {
        suspicions->next_ns = frozen_until_ns;
        suspicions->is_watermark_wanted = false;
        return false;
    }
    suspicions->paced_ns = state->now_ns + pass_interval_ns(state);
    uint64_t min_ns = suspicion_min_ns(state);
    *scan = (struct suspicion_scan){
        .watermark_ns = watermark_ns,
        .min_ns = min_ns,
        .max_ns = max_for_min(state, min_ns),
        .exited_min_ns = exited_min_of_size(state, table_size(&state->table), min_ns),
        .tolerated_ns = tolerated_of_size(state, table_size(&state->table)),
        .failed_zone = find_failed_zone(state),
        .next_ns = TIME_NEVER};
    return true;
}

static bool becomes_firm(const struct node_state *state, struct suspicion_scan *scan,
                         const struct suspicion *suspicion) {
    if (suspicion->is_firm || state->observer.on_firm_suspicion == NULL) {
        return false;
    }
    const uint64_t due_ns =
        suspicion->started_ns + state->settings.probe_period_ns / 100 * FIRM_PERIOD_PERCENT;
    if (suspicion->is_port_closed ||
        (scan->failed_zone != NAME_NONE &&
         member_at(state, suspicion->slot)->record->zone_number == scan->failed_zone)) {
        return eligible_reporters(state, suspicion) > 0;
    }
    if (due_ns > state->now_ns) {
        scan->next_ns = time_earlier(scan->next_ns, due_ns);
        return false;
    }
    if (eligible_reporters(state, suspicion) <= (confirmations_possible(state) > 0 ? 1U : 0U)) {
        return false;
    }
    /* The refutation may be among the packets that have not been read yet. */
    scan->is_watermark_wanted |= due_ns > scan->watermark_ns;
    return due_ns <= scan->watermark_ns;
}

/* When to challenge a suspect whose timeout is at `due_ns`. Also discards evidence that would be
 * out of date by then. */
static uint64_t challenge_time(const struct node_state *state, struct suspicion *suspicion,
                               uint64_t due_ns) {
    const bool is_skipped = MUTANT(DEATH_UNCHALLENGED) || MUTANT(WAKES_BLIND);
    if (!state->settings.profile->is_suspicion_verified || is_skipped) {
        return TIME_NEVER;
    }
    const uint64_t lead_ns = challenge_lead_ns(state);
    if (due_ns <= state->now_ns + lead_ns) {
        return suspicion->unanswered_ns == 0 ? state->now_ns : TIME_NEVER;
    }
    suspicion->unanswered_ns = 0;
    const uint64_t final_ns = due_ns == TIME_NEVER ? TIME_NEVER : due_ns - lead_ns;
    if (suspicion->reporters[0] != state->name_hash || suspicion->is_port_closed) {
        return final_ns;
    }
    return time_earlier(final_ns, suspicion->challenged_ns + 2 * suspicion_answer_ns(state));
}

static enum suspicion_action evaluate(struct node_state *state, struct suspicion_scan *scan,
                                      struct suspicion *suspicion) {
    if (becomes_firm(state, scan, suspicion)) {
        suspicion->is_firm = true;
        const bool had_failed_zone = scan->failed_zone != NAME_NONE;
        scan->failed_zone = find_failed_zone(state);
        if (!had_failed_zone && scan->failed_zone != NAME_NONE) {
            scan->next_ns = state->now_ns; /* for the suspicions that this pass has visited */
        }
        scan->id--; /* revisit it, since it may also have expired */
        return SUSPICION_FIRM;
    }
    uint64_t due_ns = expiry_time(state, suspicion, scan);
    /* Only a closed port rules out a stall. Confirmations do not. */
    if (scan->tolerated_ns != 0 && !suspicion->is_port_closed) {
        due_ns = time_later(due_ns, suspicion->started_ns + scan->tolerated_ns);
    }
    const uint64_t challenge_ns = challenge_time(state, suspicion, due_ns);
    if (challenge_ns <= state->now_ns) {
        scan->next_ns = time_earlier(scan->next_ns, state->now_ns + RETRY_NS);
        return SUSPICION_CHALLENGE;
    }
    scan->next_ns = time_earlier(scan->next_ns, challenge_ns);
    due_ns = time_later(due_ns, suspicion->unanswered_ns);
    if (due_ns > state->now_ns) {
        bool is_due = false;
        uint64_t recheck_ns =
            recheck_time(state, suspicion, scan->min_ns, due_ns != TIME_NEVER, &is_due);
        scan->next_ns = time_earlier(scan->next_ns, time_earlier(due_ns, recheck_ns));
        return is_due ? SUSPICION_RECHECK : SUSPICION_NO_ACTION;
    }
    /* Only a query that times out after the expiry counts. If none can be sent now, the next pass
     * retries. */
    if (state->settings.verifies_members && suspicion->silent_ns < due_ns) {
        const uint64_t recheck_ns = state->now_ns + state->settings.probe_period_ns;
        scan->next_ns = time_earlier(scan->next_ns, recheck_ns);
        return SUSPICION_QUERY;
    }
    if (due_ns > scan->watermark_ns && !MUTANT(WAKES_BLIND)) {
        scan->is_watermark_wanted = true;
        return SUSPICION_NO_ACTION;
    }
    scan->next_ns =
        state->now_ns; /* a death shrinks the cluster and the timeouts, so recheck all */
    return SUSPICION_EXPIRED;
}

enum suspicion_action suspicions_scan_next(struct node_state *state, struct suspicion_scan *scan,
                                           uint32_t *slot_out) {
    struct suspicions *suspicions = &state->suspicions;
    while (scan->id < suspicions->reached) {
        struct suspicion *suspicion = &suspicions->entries[scan->id++];
        *slot_out = suspicion->slot;
        enum suspicion_action action =
            suspicion->slot == NO_SLOT ? SUSPICION_NO_ACTION : evaluate(state, scan, suspicion);
        if (action != SUSPICION_NO_ACTION) {
            return action;
        }
    }
    suspicions->is_watermark_wanted = scan->is_watermark_wanted;
    /* The caller steps again once the watermark has caught up. A deadline of now would only make it
     * spin. The retry covers a caller that does not step. */
    if (scan->is_watermark_wanted && scan->next_ns > state->now_ns + RETRY_NS) {
        scan->next_ns = state->now_ns + RETRY_NS;
    }
    suspicions->next_ns = scan->next_ns;
    return SUSPICION_NO_ACTION;
}
