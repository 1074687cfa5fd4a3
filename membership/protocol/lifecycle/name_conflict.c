/* name_conflict.c - see name_conflict.h. */
#include "membership/protocol/lifecycle/name_conflict.h"
#include "base/min_max.h"
#include "membership/state/merge.h"
#include "membership/state/node_state.h"
#include <string.h>

enum { PAUSED_PERIODS = 15 }; /* for a paused process to learn of its replacement */

/* Three queries take 0.3 periods, so a lost one costs little, and a node that has restarted at
 * another address does not wait long. */
static uint64_t interval_ns(const struct node_state *state) {
    return state->settings.probe_period_ns / 10;
}

static bool is_asking(const struct name_conflict *conflict) {
    return conflict->query.name_hash != 0;
}

static void stop_asking(struct name_conflict *conflict) {
    conflict->query = (struct identity_query){.next_ns = TIME_NEVER};
}

void name_conflict_init(struct name_conflict *conflict, uint64_t generation) {
    *conflict = (struct name_conflict){.seniority = generation, .first_generation = generation};
    stop_asking(conflict);
}

/* Converts a term to a seniority, and back. */
static uint64_t mirrored(uint64_t ms) {
    return CLAIM_TERMS_END_MS - min_of(ms, CLAIM_TERMS_END_MS);
}

struct wire_claim name_conflict_claim(const struct name_conflict *conflict,
                                      const struct node_state *state) {
    struct wire_claim claim = {.seniority = conflict->seniority};
    if (conflict->is_settled) {
        claim.flags |= CLAIM_IS_SETTLED;
    }
    if (conflict->succession.term != 0) {
        claim.flags |= CLAIM_IS_SUCCESSOR;
        claim.seniority = mirrored(conflict->succession.term);
    }
    if (state->has_withdrawn) {
        claim.flags |= CLAIM_HAS_YIELDED;
    }
    memcpy(claim.boot_id, record_boot_id(member_own(state)->record), RECORD_BOOT_BYTES);
    return claim;
}

/* True if the other claim is strictly stronger. */
static bool is_stronger(const struct name_conflict *conflict, const struct node_state *state,
                        const struct wire_claim *other, const struct henge_address *address) {
    const struct record *own = member_own(state)->record;
    const struct wire_claim claim = name_conflict_claim(conflict, state);
    const unsigned differences = claim.flags ^ other->flags;
    if ((differences & CLAIM_IS_SETTLED) != 0) {
        return (other->flags & CLAIM_IS_SETTLED) != 0;
    }
    if ((differences & CLAIM_IS_SUCCESSOR) != 0) {
        return (other->flags & CLAIM_IS_SUCCESSOR) != 0;
    }
    if (other->seniority != claim.seniority) {
        return other->seniority < claim.seniority;
    }
    int order = memcmp(other->boot_id, record_boot_id(own), RECORD_BOOT_BYTES);
    if (order == 0) {
        order = memcmp(address, &own->address, sizeof(*address));
    }
    return order < 0;
}

static bool may_yield(const struct name_conflict *conflict, const struct node_state *state) {
    const uint64_t recent_ns = PAUSED_PERIODS * state->settings.probe_period_ns;
    return !state->settings.verifies_members || !conflict->is_settled || conflict->is_returning ||
           (conflict->pause_ns != 0 && state->now_ns - conflict->pause_ns < recent_ns);
}

void name_conflict_ask(struct name_conflict *conflict, struct node_state *state,
                       const struct henge_address *address, uint64_t reported_generation) {
    if (!node_state_is_active(state)) {
        return;
    }
    if (is_asking(conflict)) { /* one rival at a time; a third process will be reported again */
        if (reported_generation > conflict->reported_generation) {
            conflict->reported_generation = reported_generation;
        }
        return;
    }
    succession_contested(&conflict->succession, state);
    conflict->reported_generation = reported_generation;
    conflict->may_yield = may_yield(conflict, state);
    conflict->query = identity_query_start(state, state->name_hash, address);
}

void name_conflict_paused(struct name_conflict *conflict, const struct node_state *state) {
    stop_asking(conflict);
    conflict->seniority = max_of(conflict->seniority, node_state_wall_ms(state));
}

static struct conflict_outcome keep_name(struct name_conflict *conflict, uint64_t generation) {
    stop_asking(conflict);
    return (struct conflict_outcome){CONFLICT_KEPT, generation};
}

struct conflict_outcome name_conflict_step(struct name_conflict *conflict,
                                           const struct node_state *state) {
    struct identity_query *query = &conflict->query;
    conflict->is_settled = conflict->is_settled || state->table.live_count > 0;
    if (!is_asking(conflict) || query->next_ns > state->now_ns) {
        return (struct conflict_outcome){.result = CONFLICT_OPEN};
    }
    if (query->asked == IDENTITY_QUERY_TRIES) {
        return keep_name(conflict, conflict->reported_generation);
    }
    const struct wire_claim claim = name_conflict_claim(conflict, state);
    if (!identity_query_send(query, state, &claim, interval_ns(state))) {
        query->next_ns = state->now_ns + RETRY_NS;
    }
    return (struct conflict_outcome){.result = CONFLICT_OPEN};
}

uint64_t name_conflict_deadline(const struct name_conflict *conflict) {
    return conflict->query.next_ns;
}

static void answer(const struct name_conflict *conflict, struct node_state *state,
                   const struct incoming_message *incoming, uint64_t nonce) {
    if (incoming->source->stream != 0) {
        return;
    }
    /* When all members send queries, a rate limit would let an attacker make this node look
     * dead. */
    struct bytes_writer writer = state->settings.verifies_members
                                     ? message_begin(state, MESSAGE_IDENTITY_REPLY)
                                     : message_begin_answer(state, MESSAGE_IDENTITY_REPLY);
    if (writer.start == NULL) {
        return;
    }
    struct wire_identity_reply reply = {.nonce = nonce,
                                        .claim = name_conflict_claim(conflict, state)};
    struct update own = merge_update_of(state, 0, true);
    wire_identity_reply_put(&writer, &reply);
    wire_update_put(&writer, &own);
    (void)message_commit(state, &writer, &incoming->source->address, 0);
}

/* Reacts to a query from another process with this node's name. A query can be replayed, so it does
 * not prove that the process is alive. If its claim is stronger, this node sends a query back.
 * Otherwise it only raises its generation above the other's. */
static struct conflict_outcome resolve_conflict(struct name_conflict *conflict,
                                                struct node_state *state,
                                                const struct incoming_message *incoming,
                                                const struct wire_claim *claim) {
    struct conflict_outcome outcome = {.result = CONFLICT_OPEN};
    uint64_t generation = incoming->header.source_generation;
    if ((claim->flags & CLAIM_HAS_YIELDED) != 0 || !node_state_is_active(state)) {
        return outcome;
    }
    state->counters.name_challenges++;
    if (is_stronger(conflict, state, claim, &incoming->source->address)) {
        name_conflict_ask(conflict, state, &incoming->source->address, generation);
    } else if (generation >= member_generation(member_own(state))) {
        outcome = (struct conflict_outcome){CONFLICT_BEHIND, generation};
    }
    return outcome;
}

struct conflict_outcome name_conflict_query_receive(struct name_conflict *conflict,
                                                    struct node_state *state,
                                                    struct incoming_message *incoming) {
    struct conflict_outcome no_outcome = {.result = CONFLICT_OPEN};
    struct wire_identity_query query;
    /* A query for another name means that the member is not at this address. */
    if (!incoming_validate(state, incoming, wire_identity_query_get(&incoming->reader, &query)) ||
        query.name_hash != state->name_hash) {
        return no_outcome;
    }
    bool is_name_conflict = incoming->header.source_name_hash == state->name_hash;
    if (is_name_conflict && is_asking(conflict) && query.nonce == conflict->query.nonce) {
        /* The query came back to this node: the address is its own. */
        return keep_name(conflict, conflict->reported_generation);
    }
    /* A process that has lost its name does not claim it to other members. */
    if (state->has_withdrawn && !is_name_conflict) {
        return no_outcome;
    }
    answer(conflict, state, incoming, query.nonce);
    return is_name_conflict ? resolve_conflict(conflict, state, incoming, &query.claim)
                            : no_outcome;
}

struct conflict_outcome name_conflict_answered(struct name_conflict *conflict,
                                               const struct node_state *state,
                                               const struct identity_answer *answer) {
    if (!identity_query_is_answered(&conflict->query, answer)) {
        return (struct conflict_outcome){.result = CONFLICT_OPEN};
    }
    uint64_t generation = answer->update.liveness.generation;
    bool is_live = (answer->reply.claim.flags & CLAIM_HAS_YIELDED) == 0 &&
                   answer->update.liveness.status != HENGE_LEFT;
    if (is_live && is_stronger(conflict, state, &answer->reply.claim, answer->address)) {
        const struct wire_claim *winner = &answer->reply.claim;
        stop_asking(conflict);
        conflict->was_replaced = conflict->may_yield && (winner->flags & CLAIM_IS_SUCCESSOR) != 0 &&
                                 mirrored(winner->seniority) > conflict->first_generation;
        return (struct conflict_outcome){conflict->may_yield ? CONFLICT_LOST : CONFLICT_DISPUTED,
                                         generation};
    }
    return keep_name(conflict, generation > conflict->reported_generation
                                   ? generation
                                   : conflict->reported_generation);
}
