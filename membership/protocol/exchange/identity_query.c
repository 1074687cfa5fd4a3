/* identity_query.c - see identity_query.h. */
#include "membership/protocol/exchange/identity_query.h"
#include "membership/state/leave_proof.h"
#include "membership/state/node_state.h"
#include <string.h>

struct identity_query identity_query_start(struct node_state *state, uint64_t name_hash,
                                           const struct henge_address *address) {
    /* The generator is predictable from a few outputs, so a secret nonce is hashed. */
    const uint64_t number = random_u64(&state->random);
    const bool is_secret = state->settings.verifies_members;
    return (struct identity_query){.name_hash = name_hash,
                                   .nonce = is_secret ? leave_proof_nonce(state, number) : number,
                                   .next_ns = state->now_ns,
                                   .address = *address};
}

bool identity_query_send(struct identity_query *query, const struct node_state *state,
                         const struct wire_claim *own_claim, uint64_t interval_ns) {
    struct bytes_writer writer = message_begin(state, MESSAGE_IDENTITY_QUERY);
    if (writer.start == NULL) {
        return false;
    }
    struct wire_identity_query message = {
        .nonce = query->nonce, .name_hash = query->name_hash, .claim = *own_claim};
    wire_identity_query_put(&writer, &message);
    if (!message_commit(state, &writer, &query->address, 0)) {
        return false;
    }
    query->asked++;
    query->next_ns = state->now_ns + interval_ns;
    return true;
}

bool identity_query_is_answered(const struct identity_query *query,
                                const struct identity_answer *answer) {
    return query->name_hash != 0 && query->name_hash == answer->update.name_hash &&
           query->nonce == answer->reply.nonce &&
           memcmp(&query->address, answer->address, sizeof(query->address)) == 0;
}

bool identity_answer_get(struct node_state *state, struct incoming_message *incoming,
                         struct identity_answer *answer_out) {
    answer_out->address = &incoming->source->address;
    const bool is_valid = wire_identity_reply_get(&incoming->reader, &answer_out->reply) &&
                          wire_update_get(&incoming->reader, state->record_pool,
                                          &answer_out->update, &answer_out->fields) &&
                          answer_out->update.encoded != NULL &&
                          answer_out->update.name_hash == incoming->header.source_name_hash;
    return incoming_validate(state, incoming, is_valid);
}

/* Outstanding queries about other members. */

void identity_queries_deinit(struct identity_queries *queries, const struct node_state *state) {
    memory_release(state->memory, queries->all, queries->capacity * sizeof(*queries->all),
                   HENGE_MEMORY_MEMBER);
}

bool identity_queries_ask(struct identity_queries *queries, struct node_state *state,
                          uint64_t name_hash, const struct henge_address *address) {
    uint32_t index = queries->capacity;
    for (uint32_t i = 0; i < queries->capacity; i++) {
        if (queries->all[i].name_hash == name_hash) {
            return false;
        }
        index = queries->all[i].name_hash == 0 ? i : index;
    }
    if (!memory_grow_array(state->memory, &queries->all, &queries->capacity, index,
                           IDENTITY_QUERIES_MAX, sizeof(*queries->all), HENGE_MEMORY_MEMBER)) {
        return false;
    }
    queries->all[index] = identity_query_start(state, name_hash, address);
    queries->count++;
    queries->next_ns = state->now_ns;
    return true;
}

static void end_query(struct identity_queries *queries, struct identity_query *query) {
    *query = (struct identity_query){.name_hash = 0};
    queries->count--;
}

bool identity_queries_take(struct identity_queries *queries, const struct identity_answer *answer) {
    for (uint32_t i = 0; i < queries->capacity && queries->count > 0; i++) {
        if (identity_query_is_answered(&queries->all[i], answer)) {
            end_query(queries, &queries->all[i]);
            return true;
        }
    }
    return false;
}

bool identity_queries_step(struct identity_queries *queries, struct node_state *state,
                           const struct wire_claim *own_claim, struct identity_query *silent_out) {
    if (queries->next_ns > state->now_ns) {
        return false;
    }
    bool can_send = true;
    uint64_t next_ns = TIME_NEVER;
    for (uint32_t i = 0; i < queries->capacity && queries->count > 0; i++) {
        struct identity_query *query = &queries->all[i];
        const bool is_due = query->name_hash != 0 && query->next_ns <= state->now_ns && can_send;
        if (is_due && query->asked == IDENTITY_QUERY_TRIES) {
            *silent_out = *query;
            end_query(queries, query);
            return true;
        }
        if (is_due) {
            can_send =
                token_bucket_take(&state->replies, state->now_ns) &&
                identity_query_send(query, state, own_claim, state->settings.probe_period_ns / 2);
        }
        next_ns = query->name_hash != 0 ? time_earlier(next_ns, query->next_ns) : next_ns;
    }
    queries->next_ns = can_send ? next_ns : time_later(next_ns, state->now_ns + RETRY_NS);
    return false;
}
