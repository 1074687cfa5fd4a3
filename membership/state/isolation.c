/* membership/state/isolation.c - see isolation.h. */
#include "membership/state/isolation.h"
#include "membership/state/node_state.h"
#include "membership/state/suspicion.h"

enum {
    ISOLATION_MEMBERS_MIN = 8,
    ISOLATION_FAILED_MIN = 6, /* of the last eight probes */
    ISOLATION_OWN_MAX = 5,
    QUIET_PERIODS = 3,
    SILENT_FAILED_MIN = 3
};

void isolation_paused(struct node_state *state, uint64_t gap_ns) {
    uint64_t *received_ns = &state->isolation.received_ns;
    *received_ns = state->now_ns - *received_ns > gap_ns ? *received_ns + gap_ns : state->now_ns;
}

/* Losing routers does not isolate a node, unless the cluster consists of routers. */
static uint32_t own_suspects(const struct node_state *state) {
    const struct suspicions *suspicions = &state->suspicions;
    const struct head_count owners = state->owners->groups[GROUP_OWNERS];
    const bool has_owners = owners.alive + owners.suspect > 0;
    uint32_t count = 0;
    for (uint32_t id = 0; id < suspicions->reached; id++) {
        const uint32_t slot = suspicions->entries[id].slot;
        count += slot != NO_SLOT && suspicion_has(suspicions, id, state->name_hash) &&
                 (!has_owners || state->table.slots[slot].owns_keys);
    }
    return count;
}

/* A node that receives nothing stays isolated, even if the deaths that it has declared make the
 * cluster look small. */
static bool is_isolated(const struct node_state *state) {
    const struct isolation *isolation = &state->isolation;
    uint32_t size = table_size(&state->table);
    uint64_t silent_ns = QUIET_PERIODS * state->settings.probe_period_ns;
    bool is_silent = state->now_ns > isolation->received_ns &&
                     state->now_ns - isolation->received_ns > silent_ns;
    if (is_silent && isolation->is_isolated) {
        return true;
    }
    if (size < ISOLATION_MEMBERS_MIN || isolation->failed < SILENT_FAILED_MIN) {
        return false;
    }
    if (is_silent) {
        return true;
    }
    if (isolation->failed < ISOLATION_FAILED_MIN) {
        return false;
    }
    uint32_t own = own_suspects(state);
    return own > ISOLATION_OWN_MAX || 3 * own > size;
}

static void notify_observer(const struct node_state *state, bool begins) {
    if (state->observer.on_partitioned != NULL) {
        state->observer.on_partitioned(state->observer.context, begins);
    }
}

static uint64_t end_time(const struct node_state *state) {
    return state->isolation.since_ns + suspicion_max_ns(state, table_size(&state->table));
}

bool isolation_check(struct node_state *state) {
    struct isolation *isolation = &state->isolation;
    if (!state->settings.profile->freezes_when_isolated) {
        return false;
    }
    const bool was_isolated = isolation->is_isolated, was_frozen = isolation->is_frozen;
    isolation->is_isolated = is_isolated(state);
    if (isolation->is_isolated && !was_isolated) {
        isolation->since_ns = state->now_ns;
        isolation->is_frozen = true;
        notify_observer(state, true);
    } else if (!isolation->is_isolated && was_isolated) {
        isolation->is_frozen = false;
        isolation->until_ns = state->now_ns;
        notify_observer(state, false);
    }
    if (isolation->is_frozen && end_time(state) <= state->now_ns) {
        isolation->is_frozen = false;
    }
    const bool has_ended = was_frozen && !isolation->is_frozen;
    if (has_ended) {
        suspicions_thaw(&state->suspicions, isolation->since_ns, state->now_ns);
    }
    return has_ended;
}

uint64_t isolation_recent_ns(const struct node_state *state) {
    const struct isolation *isolation = &state->isolation;
    uint64_t window_ns = QUIET_PERIODS * state->settings.probe_period_ns;
    if (isolation->is_isolated) {
        return state->now_ns - isolation->since_ns;
    }
    bool is_recent = isolation->until_ns != 0 && state->now_ns - isolation->until_ns < window_ns;
    return is_recent ? isolation->until_ns - isolation->since_ns : 0;
}

uint64_t isolation_deadline(const struct node_state *state) {
    return state->isolation.is_frozen ? end_time(state) : TIME_NEVER;
}
