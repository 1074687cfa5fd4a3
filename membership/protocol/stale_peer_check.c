/* membership/protocol/stale_peer_check.c - see stale_peer_check.h. */
#include "membership/protocol/stale_peer_check.h"
#include "membership/state/node_state.h"

void stale_peer_check_init(struct stale_peer_check *check, struct memory *memory) {
    *check = (struct stale_peer_check){.memory = memory, .next_ns = TIME_NEVER};
}

void stale_peer_check_deinit(struct stale_peer_check *check) {
    memory_release(check->memory, check->queries, check->capacity * sizeof(*check->queries),
                   HENGE_MEMORY_MEMBER);
}

static bool is_remembered(const struct node_state *state, uint64_t name_hash) {
    return table_find(&state->table, name_hash) != NO_SLOT ||
           tombstones_find(&state->tombstones, name_hash) != NULL;
}

/* True if this node has run for longer than tombstones are kept. A younger one has forgotten
 * nothing. */
static bool may_have_forgotten(const struct node_state *state) {
    return state->now_ns - state->created_ns > state->settings.tombstone_ns;
}

static bool is_stranger(const struct node_state *state, uint64_t name_hash) {
    uint32_t slot = table_find(&state->table, name_hash);
    if (slot == NO_SLOT) {
        return tombstones_find(&state->tombstones, name_hash) == NULL;
    }
    const struct member *member = &state->table.members[slot];
    return state->now_ns - member_status_since_ns(member, state->now_ns) < STRANGER_NS;
}

/* A free query. NULL: this member is being asked already, or all are in use. */
static struct identity_query *room_for(struct stale_peer_check *check, uint64_t name_hash) {
    struct identity_query *room = NULL;
    for (uint32_t i = 0; i < check->capacity; i++) {
        struct identity_query *query = &check->queries[i];
        if (query->name_hash == name_hash) {
            return NULL;
        }
        if (query->name_hash == 0) {
            room = query;
        }
    }
    const uint32_t first = check->capacity;
    if (room == NULL &&
        memory_make_room(check->memory, &check->queries, &check->capacity, first,
                         STALE_PEER_QUERIES_MAX, sizeof(*room), HENGE_MEMORY_MEMBER)) {
        room = &check->queries[first];
    }
    return room;
}

static void ask(struct stale_peer_check *check, struct node_state *state, uint64_t name_hash,
                const struct henge_address *address) {
    struct identity_query *room = room_for(check, name_hash);
    if (room == NULL) {
        return;
    }
    *room = identity_query_start(state, name_hash, address);
    check->count++;
    check->next_ns = state->now_ns;
    state->counters.stale_peer_check_asked++;
}

bool stale_peer_check_holds_back(struct stale_peer_check *check, struct node_state *state,
                                 const struct update *update, const struct record_fields *fields,
                                 uint64_t sender) {
    if (fields == NULL || update->liveness.status >= HENGE_DEAD || update->name_hash == sender ||
        !may_have_forgotten(state) || is_remembered(state, update->name_hash) ||
        !is_stranger(state, sender)) {
        return false;
    }
    ask(check, state, update->name_hash, &fields->address);
    return true;
}

bool stale_peer_check_is_recent(const struct node_state *state, const struct update *update) {
    return update->liveness.generation + state->settings.tombstone_ns / NS_PER_MS >
           node_state_wall_ms(state);
}

static void end_query(struct stale_peer_check *check, struct identity_query *query) {
    *query = (struct identity_query){.name_hash = 0};
    check->count--;
}

bool stale_peer_check_is_answer(struct stale_peer_check *check,
                                const struct identity_answer *answer) {
    for (uint32_t i = 0; i < check->capacity && check->count > 0; i++) {
        if (identity_query_is_answered(&check->queries[i], answer)) {
            end_query(check, &check->queries[i]);
            return true;
        }
    }
    return false;
}

/* Repeats a question or gives it up. False: no room in the outbox. */
static bool ask_again(struct stale_peer_check *check, struct node_state *state,
                      struct identity_query *query, const struct wire_claim *own_claim) {
    if (query->asked == IDENTITY_QUERY_TRIES) {
        end_query(check, query); /* no answer: the member is not there */
        return true;
    }
    return token_bucket_take(&state->replies, state->now_ns) &&
           identity_query_send(query, state, own_claim, state->settings.probe_period_ns / 2);
}

void stale_peer_check_step(struct stale_peer_check *check, struct node_state *state,
                           const struct wire_claim *own_claim) {
    if (check->next_ns > state->now_ns) {
        return;
    }
    bool has_room = true;
    check->next_ns = TIME_NEVER;
    for (uint32_t i = 0; i < check->capacity && check->count > 0; i++) {
        struct identity_query *query = &check->queries[i];
        if (query->name_hash == 0) {
            continue;
        }
        if (query->next_ns <= state->now_ns && has_room) {
            has_room = ask_again(check, state, query, own_claim);
        }
        if (query->name_hash != 0 && query->next_ns < check->next_ns) {
            check->next_ns = query->next_ns;
        }
    }
    if (!has_room && check->next_ns < state->now_ns + RETRY_NS) {
        check->next_ns = state->now_ns + RETRY_NS;
    }
}
