/* stale_peer_check.c - see stale_peer_check.h. */
#include "membership/protocol/liveness/stale_peer_check.h"
#include "membership/state/node_state.h"

static bool is_remembered(const struct node_state *state, uint64_t name_hash) {
    return table_find(&state->table, name_hash) != NO_SLOT ||
           tombstones_find(&state->tombstones, name_hash) != NULL;
}

/* True if this node has run for longer than tombstones are kept. A younger one has forgotten
 * nothing. */
static bool may_have_forgotten(const struct node_state *state) {
    return state->now_ns - state->created_ns > state->settings.tombstone_ns;
}

static bool is_newcomer(const struct node_state *state, uint64_t name_hash) {
    uint32_t slot = table_find(&state->table, name_hash);
    if (slot == NO_SLOT) {
        return tombstones_find(&state->tombstones, name_hash) == NULL;
    }
    return state->now_ns - table_status_since_ns(&state->table, slot, state->now_ns) < NEWCOMER_NS;
}

bool stale_peer_check_holds_back(struct identity_queries *queries, struct node_state *state,
                                 const struct update *update, const struct record_fields *fields,
                                 uint64_t sender) {
    if (fields == NULL || update->liveness.status >= HENGE_DEAD || update->name_hash == sender ||
        !may_have_forgotten(state) || is_remembered(state, update->name_hash) ||
        !is_newcomer(state, sender)) {
        return false;
    }
    state->counters.stale_peer_check_asked +=
        identity_queries_ask(queries, state, update->name_hash, &fields->address);
    return true;
}

bool stale_peer_check_is_recent(const struct node_state *state, const struct update *update) {
    return update->liveness.generation + state->settings.tombstone_ns / NS_PER_MS >
           node_state_wall_ms(state);
}
