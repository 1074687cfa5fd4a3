/* suspicion_check.c - see suspicion_check.h. */
#include "membership/protocol/liveness/suspicion_check.h"
#include "base/mutant.h"
#include "membership/state/node_state.h"
#include "membership/state/suspicion.h"
#include "membership/state/targets.h"

enum {
    CHECKS_PER_PERIOD = 3, /* of the successors; a probe takes about as long to fail */
    STAND_INS_MAX = 2      /* verifications per check, to stay within the rate of confirmations */
};

static bool is_able(const struct suspicion_check *check, const struct node_state *state) {
    return state->settings.profile->is_suspicion_verified && state->observer.on_verify != NULL &&
           member_own(state)->status == HENGE_ALIVE && !state->isolation.is_isolated &&
           state->now_ns >= check->suspected_until_ns;
}

void suspicion_check_deinit(struct suspicion_check *check, struct node_state *state) {
    memory_release(state->memory, check->requests, check->capacity * sizeof *check->requests,
                   HENGE_MEMORY_MEMBER);
}

static void request(struct suspicion_check *check, struct node_state *state, uint32_t slot,
                    bool reports_failure) {
    const struct member *member = member_at(state, slot);
    if (!is_able(check, state) ||
        !memory_grow_array(state->memory, &check->requests, &check->capacity, check->count,
                           VERIFY_PENDING_MAX, sizeof(*check->requests), HENGE_MEMORY_MEMBER)) {
        return;
    }
    check->requests[check->count++] =
        (struct suspicion_check_request){.slot = slot,
                                         .version = member->version,
                                         .status = member->status,
                                         .reports_failure = reports_failure,
                                         .generation = member_generation(member)};
}

void suspicion_check_reported(struct suspicion_check *check, struct node_state *state,
                              uint32_t slot) {
    uint32_t id = suspicion_of(&state->suspicions, slot);
    const struct suspicion *suspicion = &state->suspicions.entries[id];
    /* A suspicion is verified only when it starts, and only if it has a reporter. */
    if (suspicion->started_ns != state->now_ns || suspicion->reporters_count == 0) {
        return;
    }
    if (targets_is_predecessor(state, slot, VERIFIERS)) {
        request(check, state, slot, true);
    }
}

void suspicion_check_repeat(struct suspicion_check *check, struct node_state *state,
                            uint32_t slot) {
    request(check, state, slot, targets_is_predecessor(state, slot, VERIFIERS));
}

void suspicion_check_self_suspected(struct suspicion_check *check, struct node_state *state) {
    check->suspected_until_ns = state->now_ns + SUSPECTED_PERIODS * state->settings.probe_period_ns;
    check->count = 0;
}

/* An overloaded process would only add to the load that causes its suspicions. */
static uint64_t successors_deadline(const struct suspicion_check *check,
                                    const struct node_state *state) {
    const bool is_needed = state->suspicions.count >= CORRELATED_SUSPECTS &&
                           !state->is_overloaded && !MUTANT(SUCCESSORS_NOT_CHECKED);
    return is_needed && is_able(check, state) ? check->successors_due_ns : TIME_NEVER;
}

static void observe(struct suspicion_check *check, struct node_state *state, uint32_t slot) {
    if (slot != check->observed_slot ||
        state->now_ns - check->observed_ns >= state->settings.probe_period_ns) {
        check->observed_slot = slot;
        check->observed_ns = state->now_ns;
        request(check, state, slot, true);
    }
}

static void check_successors(struct suspicion_check *check, struct node_state *state) {
    const struct suspicions *suspicions = &state->suspicions;
    uint32_t slots[SUCCESSORS_MAX], alive = 0, verified = 0;
    const uint32_t count = targets_nearest(state, slots);
    for (uint32_t i = 0; i < count && alive < REPORTERS_MAX; i++) {
        const uint32_t id = suspicion_of(suspicions, slots[i]);
        if (id == NO_SLOT) {
            if (alive++ == 0) {
                observe(check, state, slots[i]);
            }
        } else if (suspicions->entries[id].reporters_count < REPORTERS_MAX &&
                   !suspicion_has(suspicions, id, state->name_hash) && verified < STAND_INS_MAX) {
            request(check, state, slots[i], true);
            verified++;
        }
    }
    check->successors_due_ns = state->now_ns + state->settings.probe_period_ns / CHECKS_PER_PERIOD;
}

void suspicion_check_step(struct suspicion_check *check, struct node_state *state) {
    if (successors_deadline(check, state) <= state->now_ns) {
        check_successors(check, state);
    }
    while (check->count > 0) {
        const struct suspicion_check_request *request = &check->requests[check->count - 1];
        const struct member *member = member_at(state, request->slot);
        bool is_wanted = member->record != NULL && member->status == request->status &&
                         member_generation(member) == request->generation &&
                         member->version == request->version;
        if (is_wanted && !state->observer.on_verify(state->observer.context, request->slot,
                                                    request->reports_failure)) {
            return;
        }
        check->count--;
    }
}

uint64_t suspicion_check_deadline(const struct suspicion_check *check,
                                  const struct node_state *state) {
    return check->count > 0 ? state->now_ns + RETRY_NS : successors_deadline(check, state);
}
