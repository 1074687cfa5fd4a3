/* store_check.c - see store_check.h. */
#include "membership/protocol/lifecycle/store_check.h"
#include "base/mutant.h"
#include "membership/state/merge.h"

/* How long a silent seed delays the join. */
constexpr uint64_t SEEDS_WAIT_NS = 250 * NS_PER_MS;

static void note_conflict(struct store_check *check, const struct node_state *state,
                          const struct store_ids *known, const struct store_ids *other,
                          const struct incoming_message *incoming) {
    check->conflict = (struct store_conflict){.known = known->all[0].origin,
                                              .other = other->all[0].origin,
                                              .address = incoming->source->address,
                                              .at_ns = state->now_ns,
                                              .is_between_seeds = known != &state->stores};
}

/* --- The receiver of a first contact --- */

static void answer(struct node_state *state, const struct incoming_message *incoming) {
    if (incoming->source->stream != 0 || !node_state_is_active(state)) {
        return;
    }
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_STORE_IDS);
    if (writer.start != nullptr) {
        wire_store_ids_put(&writer, &state->stores, incoming->header.type == MESSAGE_JOIN);
        message_answer(state, incoming, &writer);
    }
}

static bool admits(struct store_check *check, const struct node_state *state,
                   const struct store_ids *theirs, const struct incoming_message *incoming) {
    const struct store_ids *own = &state->stores;
    if (own->count + theirs->count == 0 || store_ids_overlap(own, theirs)) {
        return true;
    }
    const uint32_t slot = table_find(&state->table, incoming->header.source_name_hash);
    const bool is_member =
        slot != NO_SLOT && slot != 0 &&
        member_generation(member_at(state, slot)) == incoming->header.source_generation;
    if (is_member && member_at(state, slot)->status < HENGE_DEAD) {
        return true;
    }
    if (own->count > 0 && theirs->count > 0) {
        note_conflict(check, state, own, theirs, incoming);
        return MUTANT(STORES_SHARE_A_CLUSTER);
    }
    /* A member may have been partitioned since before the store began. */
    return is_member || MUTANT(EMPTY_NODE_BRIDGES_STORES);
}

/* --- Its sender --- */

static bool has_seeds(const struct node_state *state, const struct join *join) {
    return join->seeds.count > 0 || (state->settings.has_seeds && !join->seeds.has_loop);
}

static void adopt(struct node_state *state, const struct store_ids *ids) {
    const struct store_ids before = state->stores;
    state->stores = *ids;
    state->stores.is_restorable = before.is_restorable;
    state->stores.is_copy |= before.is_copy;
}

static bool knows_name(const struct node_state *state, uint64_t name_hash) {
    return merge_held_update(state, name_hash, false).liveness.generation != 0 ||
           missing_find(&state->owners->missing, name_hash) != nullptr;
}

/* A restored disk moves to another store only if it is alone, and every seed is in that one. */
static bool may_adopt(const struct store_check *check, const struct node_state *state) {
    return state->stores.count == 0 || (check->is_restored && state->table.live_count == 0);
}

static void note_offer(struct store_check *check, const struct node_state *state,
                       const struct store_ids *theirs, const struct incoming_message *incoming) {
    if (check->offered.count == 0) {
        check->offered = *theirs;
        check->decide_ns = state->now_ns + SEEDS_WAIT_NS;
    } else if (!store_ids_overlap(&check->offered, theirs)) {
        check->is_disputed = true;
        note_conflict(check, state, &check->offered, theirs, incoming);
    }
}

static void receive_ids(struct store_check *check, struct node_state *state, struct join *join,
                        struct incoming_message *incoming) {
    const struct henge_address *address = &incoming->source->address;
    struct store_ids theirs;
    bool answers_join;
    const bool is_valid = wire_store_ids_get(&incoming->reader, &theirs, &answers_join);
    if (!incoming_validate(state, incoming, is_valid) || !node_state_is_active(state) ||
        store_ids_overlap(&state->stores, &theirs)) {
        return;
    }
    if (theirs.count == 0) {
        seeds_note(&join->seeds, address, SEED_NO_STORE);
        /* The first member of a cluster often has no seeds, and neither has its replacement. */
        if (state->stores.count > 0 && knows_name(state, incoming->header.source_name_hash)) {
            answer(state, incoming);
        }
        return;
    }
    seeds_note(&join->seeds, address, SEED_OTHER_STORE);
    if (state->stores.count > 0) {
        note_conflict(check, state, &state->stores, &theirs, incoming);
    }
    if (!may_adopt(check, state)) {
        return;
    }
    if (answers_join) {
        note_offer(check, state, &theirs, incoming);
        join->state = JOIN_IN_PROGRESS; /* a seed without a store may have completed it */
        join->is_held = state->stores.count == 0;
    } else if (!has_seeds(state, join) && state->stores.count == 0) {
        adopt(state, &theirs); /* from a saved peer, or a member that knows its name */
    } else if (join->state == JOIN_DONE && seeds_contain(&join->seeds, address)) {
        join_begin(join, state); /* that seed was down during the join */
    }
}

bool store_check_admits(struct store_check *check, struct node_state *state, struct join *join,
                        struct incoming_message *incoming) {
    struct store_ids theirs;
    if (incoming->header.type == MESSAGE_STORE_IDS) {
        receive_ids(check, state, join, incoming);
        return false;
    }
    if (incoming->stores == 0) {
        return true;
    }
    if (!wire_store_ids_strip(&incoming->reader, incoming->stores, &theirs)) {
        state->counters.malformed++;
        return false;
    }
    if (admits(check, state, &theirs, incoming)) {
        return true;
    }
    answer(state, incoming);
    return false;
}

/* After a dispute, the seeds still show their answers from the previous round. */
uint64_t store_check_deadline(const struct store_check *check, const struct join *join) {
    if (check->offered.count == 0) {
        return TIME_NEVER;
    }
    const bool have_all_answered = (seeds_outcomes(&join->seeds) & 1U << SEED_SILENT) == 0;
    return have_all_answered && !check->was_disputed ? 0 : check->decide_ns;
}

void store_check_step(struct store_check *check, struct node_state *state, struct join *join) {
    if (store_check_deadline(check, join) <= state->now_ns) {
        const bool is_unanimous =
            !check->is_disputed &&
            (state->stores.count == 0 || seeds_outcomes(&join->seeds) == 1U << SEED_OTHER_STORE);
        if (is_unanimous && may_adopt(check, state)) {
            adopt(state, &check->offered);
            check->conflict = (struct store_conflict){};
            join_retry(join, state);
        }
        check->was_disputed = check->is_disputed;
        check->is_disputed = false;
        check->offered.count = 0;
    }
    /* The node may also have learned its store from a marker. */
    join->is_held &= state->stores.count == 0;
}
