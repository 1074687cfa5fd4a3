/* membership/state/suspicion_scan.c - see suspicion_scan.h. */
#include "membership/state/suspicion_scan.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/state/dissemination_bound.h"

enum {
    /* Including the failed probe, a process must stall for 1.2 periods before a suspicion is
     * firm. */
    FIRM_PERIOD_PERCENT = 90,
    SUSPICIONS_PER_PASS_MS = 8, /* each of these delays the next pass by a millisecond */
    ZONE_FIRM_MIN = 8           /* firm suspicions that show the failure of a zone */
};

static uint32_t confirmations_possible(const struct node_state *state) {
    uint32_t size = table_size(&state->table);
    uint32_t k = size > 2 ? size - 2 : 0;
    k = k > CONFIRMATIONS_MAX ? CONFIRMATIONS_MAX : k;
    return state->settings.profile->is_suspicion_confirmed ? k : 0;
}

static bool is_unreachable_for_all(const struct node_state *state,
                                   const struct suspicion *suspicion) {
    return suspicion->unreachable_ns != 0 &&
           suspicion_eligible_reporters(state, suspicion) > confirmations_possible(state);
}

/* How long before the timeout the final challenge is due: one to two answer times. Nodes differ in
 * this, so that the first answer is gossiped before a thousand others ask. */
static uint64_t challenge_lead_ns(const struct node_state *state) {
    const uint64_t answer_ns = suspicion_answer_ns(state);
    return answer_ns + answer_ns / 256 * (state->name_hash % 256);
}

/* When this suspicion expires, or TIME_NEVER if it has no eligible reporter. Reporters are counted
 * only if that could change the next deadline; otherwise the result may be too early. */
static uint64_t expiry_time(const struct node_state *state, const struct suspicion *suspicion,
                            const struct suspicion_scan *scan) {
    if (is_unreachable_for_all(state, suspicion)) {
        return suspicion->unreachable_ns;
    }
    uint64_t min_ns =
        suspicion->is_port_closed ? scan->timeouts.exited_min_ns : scan->timeouts.min_ns;
    uint64_t first_ns = suspicion->started_ns + min_ns;
    if (first_ns > state->now_ns + challenge_lead_ns(state) &&
        first_ns - challenge_lead_ns(state) >= scan->next_ns) {
        return first_ns;
    }
    uint32_t reporters = suspicion_eligible_reporters(state, suspicion);
    if (reporters == 0 || MUTANT(SUSPICION_ENDLESS)) {
        return TIME_NEVER;
    }
    uint32_t k = confirmations_possible(state);
    if (reporters > k) {
        return first_ns;
    }
    return suspicion->started_ns +
           suspicion_timeout_ns(reporters - 1, k, scan->timeouts.min_ns, scan->timeouts.max_ns);
}

/* When to recheck a suspicion that lasts long, because it has too few reporters or is tolerated.
 * The suspect may have refuted it, with only this node missing the refutation. */
static uint64_t recheck_time(struct node_state *state, struct suspicion *suspicion, uint64_t min_ns,
                             bool can_expire, bool *is_due_out) {
    if (!state->settings.profile->is_suspicion_verified ||
        (can_expire && suspicion->reporters_count == state->suspicions.reporters_max &&
         state->settings.tolerance_ns == 0)) {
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
    *scan = (struct suspicion_scan){.watermark_ns = watermark_ns,
                                    .timeouts = suspicion_timeouts(state),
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
        return suspicion_eligible_reporters(state, suspicion) > 0;
    }
    if (due_ns > state->now_ns) {
        scan->next_ns = time_earlier(scan->next_ns, due_ns);
        return false;
    }
    if (suspicion_eligible_reporters(state, suspicion) <=
        (confirmations_possible(state) > 0 ? 1U : 0U)) {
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
    if (scan->timeouts.tolerated_ns != 0 && !suspicion->is_port_closed) {
        due_ns = time_later(due_ns, suspicion->started_ns + scan->timeouts.tolerated_ns);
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
            recheck_time(state, suspicion, scan->timeouts.min_ns, due_ns != TIME_NEVER, &is_due);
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
