/* predecessors.c - see predecessors.h. */
#include "membership/protocol/lifecycle/predecessors.h"
#include "base/min_max.h"
#include "membership/state/node_state.h"
#include "membership/state/suspicion.h"

/* A death counts only if this node has been on the majority's side since the suspicion began. */
static enum predecessor_fate fate_of(const struct node_state *state,
                                     const struct side_history *history, uint8_t status,
                                     uint64_t age_ns) {
    const uint64_t silent_ns = min_of(age_ns, state->now_ns) + suspicion_min_ns(state);
    const uint64_t since_ns = state->now_ns - min_of(silent_ns, state->now_ns);
    return status >= HENGE_DEAD && history != NULL && side_since(history, since_ns) == SIDE_MAJORITY
               ? PREDECESSOR_ENDED
               : PREDECESSOR_MAY_RUN;
}

void predecessors_follow(struct predecessors *predecessors, const struct node_state *state,
                         const struct side_history *history, uint64_t name_hash,
                         const struct member_transition *transition) {
    if (transition->from == HELD_NOWHERE || transition->after.status >= HENGE_DEAD ||
        transition->after.generation <= transition->before.generation) {
        return;
    }
    predecessors->entries[predecessors->next] =
        (struct predecessor){.name_hash = name_hash,
                             .next_generation = transition->after.generation,
                             .fate = transition->is_before_unconfirmed
                                         ? PREDECESSOR_MAY_RUN
                                         : fate_of(state, history, transition->before.status,
                                                   transition->before_age_ns)};
    predecessors->next = (predecessors->next + 1) % PREDECESSORS_MAX;
}

enum predecessor_fate predecessors_fate(const struct predecessors *predecessors,
                                        const struct node_state *state,
                                        const struct side_history *history,
                                        const struct update *joiner) {
    const uint32_t slot = table_find(&state->table, joiner->name_hash);
    if (slot == NO_SLOT) {
        return PREDECESSOR_UNKNOWN;
    }
    const struct member *member = member_at(state, slot);
    /* The table still has the predecessor while the joiner's record is held back (resumption.h). */
    if (member_generation(member) < joiner->liveness.generation) {
        return fate_of(state, history, member->status,
                       table_status_age_ns(&state->table, slot, state->now_ns));
    }
    /* A joiner that has itself been replaced or declared dead since then has lost its claim. */
    if (member_generation(member) > joiner->liveness.generation || member->status >= HENGE_DEAD) {
        return PREDECESSOR_UNKNOWN;
    }
    for (uint32_t i = 0; i < PREDECESSORS_MAX; i++) {
        const struct predecessor *entry = &predecessors->entries[i];
        if (entry->name_hash == joiner->name_hash &&
            entry->next_generation == joiner->liveness.generation) {
            return entry->fate;
        }
    }
    return PREDECESSOR_UNKNOWN;
}
