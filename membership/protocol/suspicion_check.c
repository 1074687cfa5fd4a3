/* membership/protocol/suspicion_check.c - see suspicion_check.h. */
#include "membership/protocol/suspicion_check.h"
#include "membership/state/node_state.h"
#include "membership/state/suspicion.h"
#include "membership/state/targets.h"

static bool is_able(const struct suspicion_check *check, const struct node_state *state) {
    return state->settings.profile->is_suspicion_verified && state->observer.on_verify != NULL &&
           member_own(state)->status == HENGE_ALIVE && !state->isolation.is_cut_off &&
           state->now_ns >= check->accused_until_ns;
}

void suspicion_check_deinit(struct suspicion_check *check, struct node_state *state) {
    memory_release(state->memory, check->wishes, check->capacity * sizeof *check->wishes,
                   HENGE_MEMORY_MEMBER);
}

static void wish(struct suspicion_check *check, struct node_state *state, uint32_t slot,
                 bool is_witness) {
    const struct member *member = member_at(state, slot);
    if (!is_able(check, state) ||
        !memory_make_room(state->memory, &check->wishes, &check->capacity, check->count,
                          VERIFY_PENDING_MAX, sizeof(*check->wishes), HENGE_MEMORY_MEMBER)) {
        return;
    }
    check->wishes[check->count++] =
        (struct suspicion_check_wish){.slot = slot,
                                      .version = member->version,
                                      .is_witness = is_witness,
                                      .generation = member_generation(member)};
}

void suspicion_check_reported(struct suspicion_check *check, struct node_state *state,
                              uint32_t slot) {
    uint32_t id = suspicion_of(&state->suspicions, slot);
    const struct suspicion *suspicion = &state->suspicions.entries[id];
    /* A suspicion is checked only when it starts and if it has an accuser. */
    if (suspicion->started_ns != state->now_ns || suspicion->accusers_count == 0) {
        return;
    }
    if (targets_is_predecessor(state, slot, VERIFIERS)) {
        wish(check, state, slot, true);
    }
}

void suspicion_check_again(struct suspicion_check *check, struct node_state *state, uint32_t slot) {
    wish(check, state, slot, targets_is_predecessor(state, slot, VERIFIERS));
}

void suspicion_check_accused(struct suspicion_check *check, struct node_state *state) {
    check->accused_until_ns = state->now_ns + ACCUSED_PERIODS * state->settings.probe_period_ns;
    check->count = 0;
}

void suspicion_check_step(struct suspicion_check *check, struct node_state *state) {
    while (check->count > 0) {
        const struct suspicion_check_wish *wish = &check->wishes[check->count - 1];
        const struct member *member = member_at(state, wish->slot);
        bool is_wanted = member->record != NULL && member->status == HENGE_SUSPECT &&
                         member_generation(member) == wish->generation &&
                         member->version == wish->version;
        if (is_wanted &&
            !state->observer.on_verify(state->observer.context, wish->slot, wish->is_witness)) {
            return;
        }
        check->count--;
    }
}

uint64_t suspicion_check_deadline(const struct suspicion_check *check,
                                  const struct node_state *state) {
    return check->count > 0 ? state->now_ns + RETRY_NS : TIME_NEVER;
}
