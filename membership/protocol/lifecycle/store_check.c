/* store_check.c - see store_check.h. */
#include "membership/protocol/lifecycle/store_check.h"
#include "base/hash.h"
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

static bool knows_sender(const struct node_state *state, const struct incoming_message *incoming) {
    const uint64_t name_hash = incoming->header.source_name_hash;
    return merge_held_update(state, name_hash, false).liveness.generation != 0 ||
           missing_find(&state->owners->missing, name_hash) != nullptr;
}

static void answer(struct node_state *state, const struct incoming_message *incoming) {
    if (incoming->source->stream != 0 || !node_state_is_active(state)) {
        return;
    }
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_STORE_IDS);
    if (writer.start != nullptr) {
        const struct wire_store_ids own = {.ids = state->stores,
                                           .members = table_size(&state->table),
                                           .answers_join = incoming->header.type == MESSAGE_JOIN,
                                           .knows_receiver = knows_sender(state, incoming)};
        wire_store_ids_put(&writer, &own);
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

/* A node that is its own only seed has none. */
static bool has_seeds(const struct node_state *state, const struct join *join) {
    const struct seeds *seeds = &join->seeds;
    const bool are_unresolved = state->settings.has_seeds && seeds->count == 0 && !seeds->has_own;
    return seeds->count > (seeds->has_loop ? 1 : 0) || are_unresolved;
}

static uint64_t digest_of(const struct seeds *seeds) {
    uint64_t digest = 1;
    for (uint32_t i = 0; i < seeds->count; i++) {
        digest += hash64_seeded(&seeds->list[i].address, sizeof(seeds->list[i].address), 0);
    }
    return digest;
}

static bool may_adopt(const struct store_check *check, const struct node_state *state) {
    return state->stores.count == 0 || check->may_move;
}

/* A dispute lasts until the seeds are changed, or a seed that is down would decide it. */
static void note_offer(struct store_check *check, const struct node_state *state,
                       const struct join *join, const struct store_ids *theirs,
                       const struct incoming_message *incoming) {
    if (check->disputed_seeds == digest_of(&join->seeds)) {
        check->conflict.at_ns = state->now_ns;
    } else if (check->offered.count == 0) {
        check->offered = *theirs;
        check->decide_ns = state->now_ns + SEEDS_WAIT_NS;
    } else if (!store_ids_overlap(&check->offered, theirs)) {
        note_conflict(check, state, &check->offered, theirs, incoming);
        check->disputed_seeds = digest_of(&join->seeds);
        check->offered.count = 0;
    }
}

static void receive_ids(struct store_check *check, struct node_state *state, struct join *join,
                        struct incoming_message *incoming) {
    const struct henge_address *address = &incoming->source->address;
    struct wire_store_ids theirs;
    if (!incoming_validate(state, incoming, wire_store_ids_get(&incoming->reader, &theirs)) ||
        !node_state_is_active(state) || store_ids_overlap(&state->stores, &theirs.ids)) {
        return;
    }
    if (theirs.ids.count == 0) {
        seeds_note(&join->seeds, address, SEED_NO_STORE);
        /* The first member of a cluster often has no seeds, and neither has its replacement. */
        if (state->stores.count > 0 && knows_sender(state, incoming)) {
            answer(state, incoming);
        }
        return;
    }
    seeds_note(&join->seeds, address, SEED_OTHER_STORE);
    if (state->stores.count > 0) {
        note_conflict(check, state, &state->stores, &theirs.ids, incoming);
        state->has_foreign_seed |= theirs.answers_join;
    }
    if (!may_adopt(check, state)) {
        return;
    }
    if (theirs.answers_join) {
        note_offer(check, state, join, &theirs.ids, incoming);
        join->state = JOIN_IN_PROGRESS; /* a seed without a store may have completed it */
        if (state->stores.count == 0) {
            join_progress_admitted(&join->progress, state, address, theirs.members);
        }
    } else if (join->state == JOIN_DONE && seeds_contain(&join->seeds, address)) {
        join_begin(join, state); /* that seed was down during the join */
    } else if (!has_seeds(state, join) && state->stores.count == 0 &&
               (theirs.knows_receiver || knows_sender(state, incoming))) {
        check->offered = theirs.ids;
        check->decide_ns = state->now_ns;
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

uint64_t store_check_deadline(const struct store_check *check, const struct join *join) {
    if (check->offered.count == 0) {
        return TIME_NEVER;
    }
    const bool have_all_answered = (seeds_outcomes(&join->seeds) & 1U << SEED_SILENT) == 0;
    return have_all_answered ? 0 : check->decide_ns;
}

bool store_check_step(struct store_check *check, struct node_state *state, struct join *join) {
    struct store_ids *own = &state->stores;
    bool adopts = false;
    state->has_foreign_seed &= join->state == JOIN_IN_PROGRESS;
    check->may_move &= state->table.live_count == 0;
    if (store_check_deadline(check, join) <= state->now_ns) {
        /* A restored disk moves to another store only if every seed is in that one. */
        adopts = own->count == 0 ||
                 (check->may_move && seeds_outcomes(&join->seeds) == 1U << SEED_OTHER_STORE);
        if (adopts) {
            check->offered.is_restorable = own->is_restorable;
            check->offered.is_copy |= own->is_copy;
            *own = check->offered;
            check->conflict = (struct store_conflict){};
            check->disputed_seeds = 0;
            join_retry(join, state);
        }
        check->offered.count = 0;
    }
    return adopts;
}
