/* stale_peer_check.c - see stale_peer_check.h. */
#include "membership/protocol/liveness/stale_peer_check.h"
#include "base/mutant.h"
#include "membership/state/node_state.h"

static bool is_remembered(const struct node_state *state, uint64_t name_hash) {
    return table_find(&state->table, name_hash) != NO_SLOT ||
           tombstones_find(&state->tombstones, name_hash) != NULL;
}

/* True if this node has run for longer than tombstones are kept. */
static bool may_have_forgotten(const struct node_state *state) {
    return state->now_ns - state->created_ns > state->settings.tombstone_ns;
}

/* True if the process is so old that this node would know it, had it stayed in the cluster. It may
 * have left before this node started. A new cluster is still finding its members. */
static bool predates_memory(const struct node_state *state, const struct update *update) {
    const bool is_old = update->liveness.generation < member_generation(member_own(state)) ||
                        !stale_peer_check_is_recent(state, update);
    return is_old && state->owners->version.kind == LIST_CONFIRMED &&
           missing_find(&state->owners->missing, update->name_hash) == NULL &&
           !MUTANT(OLDER_MEMBERS_UNVERIFIED);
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
        is_remembered(state, update->name_hash)) {
        return false;
    }
    if (!predates_memory(state, update) &&
        !(may_have_forgotten(state) && is_newcomer(state, sender))) {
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
