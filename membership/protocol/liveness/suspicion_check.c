/* suspicion_check.c - see suspicion_check.h. */
#include "membership/protocol/liveness/suspicion_check.h"
#include "membership/state/node_state.h"
#include "membership/state/suspicion.h"
#include "membership/state/targets.h"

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

void suspicion_check_step(struct suspicion_check *check, struct node_state *state) {
    while (check->count > 0) {
        const struct suspicion_check_request *request = &check->requests[check->count - 1];
        const struct member *member = member_at(state, request->slot);
        bool is_wanted = member->record != NULL && member->status == HENGE_SUSPECT &&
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
    return check->count > 0 ? state->now_ns + RETRY_NS : TIME_NEVER;
}
