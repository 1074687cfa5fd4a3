/* succession.c - see succession.h. */
#include "membership/protocol/lifecycle/succession.h"
#include "membership/state/precedence.h"
#include "membership/state/suspicion.h"
#include <string.h>

enum { LEARNS_SIDE_PERIODS = 3 };

void succession_note_predecessor(struct succession *succession, const struct node_state *state,
                                 struct liveness predecessor, const struct henge_address *address) {
    const struct henge_address *own = &member_own(state)->record->address;
    /* A process that had this node's address is no longer running. */
    if (predecessor.status < HENGE_DEAD && address != NULL &&
        memcmp(address, own, sizeof(*own)) == 0) {
        predecessor.status = HENGE_DEAD;
    }
    if (predecessor.generation > succession->predecessor.generation) {
        succession->since_ns = state->now_ns;
    }
    if (liveness_compare(&predecessor, &succession->predecessor) > 0) {
        succession->predecessor = predecessor;
    }
}

void succession_seed_reported(struct succession *succession, const struct node_state *state,
                              enum predecessor_fate fate) {
    /* The seed no longer knows the predecessor's generation, so the lowest stands in for it. */
    if (fate != PREDECESSOR_UNKNOWN) {
        succession_note_predecessor(succession, state,
                                    (struct liveness){1, 0, .status = HENGE_ALIVE}, NULL);
    }
    if (fate == PREDECESSOR_ENDED && succession->term == 0 && !state->settings.verifies_members) {
        succession->term = member_generation(member_own(state));
    }
}

void succession_contested(struct succession *succession, const struct node_state *state) {
    succession->predecessor.status = HENGE_ALIVE;
    succession->since_ns = state->now_ns;
}

void succession_suspend(struct succession *succession, const struct node_state *state) {
    succession->term = 0;
    succession_contested(succession, state);
}

/* With verifies_members, no established process yields to a claim, so none needs a stronger one. */
static uint64_t due_ns(const struct succession *succession, const struct node_state *state,
                       const struct side_history *history) {
    if (succession->term != 0 || succession->predecessor.generation == 0 ||
        history->current != SIDE_MAJORITY || state->settings.verifies_members ||
        !node_state_is_active(state)) {
        return TIME_NEVER;
    }
    /* A death that this process heard of on a minority's side says nothing. */
    const bool has_ended = succession->predecessor.status >= HENGE_DEAD &&
                           side_since(history, succession->since_ns) == SIDE_MAJORITY;
    const uint64_t wait_ns = has_ended ? LEARNS_SIDE_PERIODS * state->settings.probe_period_ns
                                       : suspicion_max_ns(state, table_size(&state->table));
    return time_later(succession->since_ns, history->lacked_majority_ns) + wait_ns;
}

void succession_step(struct succession *succession, const struct node_state *state,
                     const struct side_history *history, struct head_count count) {
    const bool is_own_vote_void =
        succession->predecessor.status != HENGE_LEFT && state->table.slots[0].owns_keys;
    if (due_ns(succession, state, history) <= state->now_ns && state->table.live_count > 0 &&
        count.alive > 0 && is_majority(count.alive - is_own_vote_void, head_count_total(count))) {
        succession->term = member_generation(member_own(state));
    }
}

/* Once that time has passed, only a change of the members can help, and that causes a step. */
uint64_t succession_deadline(const struct succession *succession, const struct node_state *state,
                             const struct side_history *history) {
    const uint64_t at_ns = due_ns(succession, state, history);
    return at_ns > state->now_ns ? at_ns : TIME_NEVER;
}
