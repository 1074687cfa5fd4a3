/* seed_locator.c - see seed_locator.h. */
#include "membership/protocol/lifecycle/seed_locator.h"
#include "membership/state/node_state.h"
#include "membership/wire/wire.h"

/* Distinct from the request tokens of pull.c and ring_spread.c. */
#define TOKEN_LOCATE (UINT64_C(1) << 62)

enum { LOCATE_IS_ANSWER = 1, LOCATE_BYTES = MESSAGE_HEADER_BYTES + 1 + WIRE_ADDRESS_BYTES };

/* Returns NULL if all payloads are in use or allocation fails. */
static struct stream_payload *payload_of(const struct node_state *state,
                                         struct stream_payloads *payloads, uint8_t flags) {
    struct stream_payload *payload = stream_payload_take(payloads, 2 + LOCATE_BYTES);
    if (payload == NULL) {
        return NULL;
    }
    struct bytes_writer writer = bytes_writer_of(payload->bytes, 2 + LOCATE_BYTES);
    const struct message_header header = message_own_header(state, MESSAGE_LOCATE);
    bytes_put_u16(&writer, LOCATE_BYTES);
    message_header_put(&writer, &header);
    bytes_put_u8(&writer, flags);
    wire_address_put(&writer, &member_own(state)->record->address);
    payload->size = bytes_written(&writer);
    return payload;
}

static void ask(struct seed_locator *locator, const struct node_state *state,
                struct stream_payloads *payloads, const struct henge_address *seed) {
    const struct outbox *outbox = state->outbox;
    const struct packet_target target = {.address = *seed, .channel = CHANNEL_GOSSIP};
    struct stream_payload *payload =
        outbox->stream_request != NULL ? payload_of(state, payloads, 0) : NULL;
    if (payload == NULL) {
        return;
    }
    if (!outbox->stream_request(outbox->context, &target, payload->bytes, payload->size,
                                stream_payload_token(payload), TOKEN_LOCATE)) {
        stream_payload_release(payloads, payload);
        return;
    }
    locator->is_waiting = true;
    locator->next_ns = state->now_ns + LOCATE_TIMEOUT_S * NS_PER_S;
}

/* In an overloaded process, seeds appear silent because of the load, and connections would add to
 * it. */
static bool is_due(const struct seed_locator *locator, const struct node_state *state,
                   uint64_t extra_ns) {
    return state->now_ns >= locator->next_ns + extra_ns && !state->is_overloaded;
}

void seed_locator_begin(struct seed_locator *locator, const struct node_state *state) {
    locator->next_ns = time_later(locator->next_ns, state->now_ns + LOCATE_JOIN_S * NS_PER_S);
    locator->first_answer_ns = 0;
}

void seed_locator_join(struct seed_locator *locator, struct node_state *state,
                       struct stream_payloads *payloads, const struct seeds *seeds) {
    if (seeds->count > 0 && is_due(locator, state, 0)) {
        ask(locator, state, payloads, &seeds->list[locator->cursor++ % seeds->count].address);
    }
}

void seed_locator_heal(struct seed_locator *locator, struct node_state *state,
                       struct stream_payloads *payloads, const struct seeds *seeds,
                       const struct henge_address *contact) {
    if (!seeds->has_alias ||
        !is_due(locator, state, (LOCATE_HEALING_S - LOCATE_JOIN_S) * NS_PER_S)) {
        return;
    }
    for (uint32_t i = 0; i < seeds->count; i++) {
        if (memcmp(&seeds->list[i].address, contact, sizeof(*contact)) == 0) {
            ask(locator, state, payloads, contact);
        }
    }
}

static void answer(const struct node_state *state, struct stream_payloads *payloads,
                   uint32_t stream) {
    const struct outbox *outbox = state->outbox;
    struct stream_payload *payload = payload_of(state, payloads, LOCATE_IS_ANSWER);
    if (payload != NULL && !outbox->stream_answer(outbox->context, stream, payload->bytes,
                                                  payload->size, stream_payload_token(payload))) {
        stream_payload_release(payloads, payload);
    }
}

bool seed_locator_receive(struct seed_locator *locator, struct node_state *state,
                          struct stream_payloads *payloads, struct incoming_message *incoming,
                          struct henge_address *address_out) {
    const uint8_t flags = bytes_get_u8(&incoming->reader);
    wire_address_get(&incoming->reader, address_out);
    if (!incoming_validate(state, incoming, !incoming->reader.failed && address_out->family != 0) ||
        incoming->source->stream == 0 || !node_state_is_active(state)) {
        return false;
    }
    if ((flags & LOCATE_IS_ANSWER) == 0) {
        answer(state, payloads, incoming->source->stream); /* even to itself, to end the stream */
        return false;
    }
    if (!locator->is_waiting || incoming->header.source_name_hash == state->name_hash) {
        return false;
    }
    locator->is_waiting = false;
    locator->last_answer_ns = state->now_ns;
    if (locator->first_answer_ns == 0) {
        locator->first_answer_ns = state->now_ns;
    }
    return true;
}

/* is_waiting stays set, because the answer may still be queued. */
void seed_locator_stream_ended(struct seed_locator *locator, const struct node_state *state,
                               uint64_t request_token) {
    if (request_token == TOKEN_LOCATE) {
        locator->next_ns = state->now_ns + LOCATE_JOIN_S * NS_PER_S;
    }
}

bool seed_locator_is_stream_only(const struct seed_locator *locator,
                                 const struct node_state *state) {
    return locator->first_answer_ns != 0 &&
           locator->last_answer_ns >= locator->first_answer_ns + LOCATE_STREAM_ONLY_S * NS_PER_S &&
           state->now_ns < locator->last_answer_ns + 4 * NS_PER_S * LOCATE_TIMEOUT_S;
}
