/* membership/state/reporter_limits.c - see reporter_limits.h. */
#include "membership/state/reporter_limits.h"

enum {
    SUSPICIONS_PER_PERIOD = 2,
    CONFIRMATIONS_PER_PERIOD = 10,
    BURST_OWN = 1, /* in periods */
    BURST_OTHER = 2
};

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
