/* join_progress.c - see join_progress.h. */
#include "membership/protocol/lifecycle/join_progress.h"
#include "membership/state/node_state.h"

static bool is_recent(const struct node_state *state, uint64_t time_ns) {
    return state->now_ns < time_ns + JOIN_EVIDENCE_S * NS_PER_S;
}

bool join_progress_is_incomplete(const struct join_progress *progress,
                                 const struct node_state *state) {
    return progress->is_incomplete &&
           (state->table.live_count > 0 || is_recent(state, progress->heard_ns));
}

static void mark_incomplete(struct join_progress *progress, const struct node_state *state) {
    if (!join_progress_is_incomplete(progress, state)) {
        progress->since_ns = state->now_ns;
    }
    progress->is_incomplete = true;
    progress->heard_ns = state->now_ns;
}

void join_progress_admitted(struct join_progress *progress, const struct node_state *state,
                            const struct henge_address *seed, uint32_t members) {
    if (members > table_size(&state->table)) {
        mark_incomplete(progress, state);
        progress->source = *seed;
        progress->expected = members < UINT16_MAX ? (uint16_t)members : UINT16_MAX;
        progress->expected_ns = state->now_ns;
    }
}

void join_progress_contacted(struct join_progress *progress, const struct node_state *state,
                             const struct henge_address *member) {
    /* A node that already has members may be the first of its cluster, and lack nothing. */
    if (state->table.live_count == 0 && join_progress_expected(progress, state) == 0) {
        mark_incomplete(progress, state);
        progress->source = *member;
    }
}

uint32_t join_progress_expected(const struct join_progress *progress,
                                const struct node_state *state) {
    return is_recent(state, progress->expected_ns) ? progress->expected : 0;
}

/* Members that have died or left since the seed counted them are in the table too. */
bool join_progress_has_enough(const struct join_progress *progress,
                              const struct node_state *state) {
    const struct table *table = &state->table;
    return table_size(table) + table->statuses[HENGE_DEAD] + table->statuses[HENGE_LEFT] >=
           join_progress_expected(progress, state);
}

bool join_progress_is_stalled(const struct join_progress *progress,
                              const struct node_state *state) {
    const uint64_t wait_ns = JOIN_STALLED_PERIODS * state->settings.probe_period_ns;
    return join_progress_is_incomplete(progress, state) &&
           state->now_ns >= progress->since_ns + node_state_scaled_ns(state, wait_ns);
}
