/* ring_spread.c - see ring_spread.h. */
#include "membership/protocol/placement/ring_spread.h"
#include "base/hash.h"
#include "membership/state/node_state.h"

/* Set in the tokens of these requests, clear in those of pull.h. */
#define TOKEN_RING (UINT64_C(1) << 32)

void ring_spread_init(struct ring_spread *spread, const struct node_state *state,
                      struct pulls *pulls) {
    *spread =
        (struct ring_spread){.memory = state->memory, .pulls = pulls, .advertise_ns = TIME_NEVER};
    bulk_empty_init(&spread->busy, state, MESSAGE_RING);
}

static struct ring_id held_id(const struct ring_spread *spread) {
    return spread->ring != NULL ? spread->ring->id : (struct ring_id){0};
}

/* --- Advertising --- */

static void advertise(const struct ring_spread *spread, const struct node_state *state,
                      struct bytes_writer writer, const struct henge_address *address,
                      uint64_t generation) {
    const struct wire_ring body = {.id = held_id(spread)};
    if (writer.start != NULL) {
        wire_ring_put(&writer, &body);
        (void)message_commit(state, &writer, address, generation);
    }
}

void ring_spread_notify_joiner(const struct ring_spread *spread, const struct node_state *state,
                               const struct incoming_message *incoming) {
    if (spread->ring != NULL) {
        advertise(spread, state, message_begin(state, MESSAGE_RING), &incoming->source->address,
                  incoming->header.source_generation);
    }
}

/* Advertises to several members while the ring is new, and to one periodically after that. */
static void advertise_random(struct ring_spread *spread, struct node_state *state) {
    const struct membership_settings *settings = &state->settings;
    uint32_t slots[FANOUT_MAX];
    const uint32_t wanted = spread->ticks_left > 0 ? settings->fanout : 1;
    const uint32_t count = table_pick(&state->table, &state->random, slots, wanted);
    for (uint32_t i = 0; i < count; i++) {
        const struct member *member = member_at(state, slots[i]);
        advertise(spread, state, message_begin(state, MESSAGE_RING), &member->record->address,
                  member_generation(member));
    }
    if (spread->ticks_left > 0) {
        spread->ticks_left--;
        spread->advertise_ns = state->now_ns + settings->gossip_tick_ns;
    } else {
        const uint64_t mean_ns = RING_PERIODS_RANDOM * settings->probe_period_ns;
        spread->advertise_ns = state->now_ns + mean_ns / 2 + random_below(&state->random, mean_ns);
    }
}

/* --- Adopting a ring --- */

static void payload_drop(struct ring_spread *spread) {
    if (spread->payload != NULL) {
        stream_payload_release(&spread->pulls->payloads, spread->payload);
        spread->payload = NULL;
    }
}

static bool is_too_large(const struct node_state *state, size_t size) {
    return state->settings.ring_bytes_max != 0 && size > state->settings.ring_bytes_max;
}

static enum henge_status adopt(struct ring_spread *spread, struct node_state *state,
                               uint64_t version, const void *bytes, size_t size) {
    const struct membership_observer *observer = &state->observer;
    if (is_too_large(state, size)) {
        return HENGE_FULL;
    }
    struct installed_ring *ring = installed_ring_create(spread->memory, version, bytes, size);
    if (ring == NULL) {
        return HENGE_NO_MEMORY;
    }
    const enum henge_status status =
        observer->on_ring != NULL ? observer->on_ring(observer->context, ring) : HENGE_OK;
    if (status != HENGE_OK) {
        installed_ring_release(spread->memory, ring);
        return status;
    }
    installed_ring_release(spread->memory, spread->ring);
    payload_drop(spread);
    spread->ring = ring;
    spread->ticks_left = RING_TICKS;
    spread->advertise_ns = state->now_ns;
    return HENGE_OK;
}

enum henge_status ring_spread_install(struct ring_spread *spread, struct node_state *state,
                                      uint64_t version, const void *bytes, size_t size) {
    const struct ring_id held = held_id(spread);
    if (version > held.version) {
        return adopt(spread, state, version, bytes, size);
    }
    if (version < held.version) {
        return HENGE_STALE;
    }
    return hash64(bytes, size) == held.hash ? HENGE_OK : HENGE_REFUSED;
}

/* --- Requesting a ring --- */

/* Does nothing if no stream or memory is available; another member will advertise the ring
 * again. */
static void fetch_begin(struct ring_spread *spread, const struct node_state *state,
                        const struct incoming_message *incoming) {
    const struct packet_target target = {.address = incoming->source->address,
                                         .generation = incoming->header.source_generation,
                                         .channel = CHANNEL_GOSSIP};
    if (spread->fetch == NULL) {
        const struct wire_ring request = {.id = held_id(spread), .flags = RING_WANTED};
        spread->fetch = bulk_fetch_create(&spread->pulls->payloads, state, &target, MESSAGE_RING,
                                          &request, TOKEN_RING | ++spread->fetches);
    }
}

/* Schedules an early advertisement to a random member, which replies if it holds a newer ring. */
static void fetch_failed(struct ring_spread *spread, const struct node_state *state) {
    bulk_fetch_end(&spread->fetch);
    spread->advertise_ns =
        time_earlier(spread->advertise_ns, state->now_ns + state->settings.probe_period_ns);
}

void ring_spread_stream_ended(struct ring_spread *spread, const struct node_state *state,
                              uint64_t request_token, bool failed) {
    if (bulk_fetch_stream_ended(spread->fetch, state, request_token, failed)) {
        fetch_failed(spread, state);
    }
}

/* --- Receiving the parts --- */

static void adopt_fetched(struct ring_spread *spread, struct node_state *state) {
    const struct bulk_fetch *fetch = spread->fetch;
    const struct ring_id held = held_id(spread);
    if (hash64(fetch->bytes, fetch->size) != fetch->id.hash) {
        state->counters.malformed++;
    } else if (ring_id_is_newer(&fetch->id, &held)) {
        const enum henge_status status =
            adopt(spread, state, fetch->id.version, fetch->bytes, fetch->size);
        state->counters.malformed += status == HENGE_CORRUPT;
        state->counters.unknown_type += status == HENGE_UNSUPPORTED;
        if (status == HENGE_CORRUPT || status == HENGE_UNSUPPORTED) {
            spread->refused = fetch->id;
        }
    }
}

static void receive_part(struct ring_spread *spread, struct node_state *state,
                         const struct packet_source *source, const struct wire_ring *part) {
    const size_t size_max =
        state->settings.ring_bytes_max != 0 ? state->settings.ring_bytes_max : SIZE_MAX;
    switch (bulk_fetch_receive(spread->fetch, state, source, part, size_max)) {
    case BULK_PENDING:
        return;
    case BULK_FAILED:
        fetch_failed(spread, state);
        return;
    case BULK_TOO_LARGE:
        state->counters.rings_too_large++;
        spread->refused = part->id;
        break;
    case BULK_COMPLETE:
        adopt_fetched(spread, state);
        break;
    }
    bulk_fetch_end(&spread->fetch);
}

/* --- Sending a ring --- */

/* Without a payload the reply is empty, which ends the request. */
static void answer(struct ring_spread *spread, const struct node_state *state, uint32_t stream) {
    struct stream_payloads *payloads = &spread->pulls->payloads;
    const struct installed_ring *ring = spread->ring;
    if (ring != NULL && spread->payload == NULL) {
        const struct wire_ring body = {.id = ring->id};
        spread->payload =
            bulk_payload_create(payloads, state, MESSAGE_RING, &body, ring->bytes, ring->size);
    }
    if (spread->payload != NULL) {
        spread->payload->references++;
        spread->payload_until_ns = state->now_ns + STREAM_PAYLOAD_SHARED_NS;
    }
    bulk_answer(payloads, state, stream, spread->payload, &spread->busy);
}

/* --- Dispatch --- */

static void receive_datagram(struct ring_spread *spread, struct node_state *state,
                             const struct incoming_message *incoming,
                             const struct ring_id *theirs) {
    const struct ring_id held = held_id(spread);
    state->counters.ring_conflicts += ring_id_is_conflict(theirs, &held);
    if (ring_id_is_newer(theirs, &held)) {
        if (!ring_id_is_equal(theirs, &spread->refused)) {
            fetch_begin(spread, state, incoming);
        }
    } else if (ring_id_is_newer(&held, theirs)) {
        advertise(spread, state, message_begin_answer(state, MESSAGE_RING),
                  &incoming->source->address, incoming->header.source_generation);
    }
}

void ring_spread_receive(struct ring_spread *spread, struct node_state *state,
                         struct incoming_message *incoming) {
    struct wire_ring ring;
    const struct packet_source *source = incoming->source;
    if (!incoming_validate(state, incoming, wire_ring_get(&incoming->reader, &ring)) ||
        !node_state_is_active(state)) {
        return;
    }
    if (source->stream == 0) {
        receive_datagram(spread, state, incoming, &ring.id);
    } else if ((ring.flags & RING_WANTED) != 0) {
        answer(spread, state, source->stream);
    } else {
        receive_part(spread, state, source, &ring);
    }
}

/* --- Timers --- */

void ring_spread_step(struct ring_spread *spread, struct node_state *state) {
    if (spread->payload != NULL && state->now_ns >= spread->payload_until_ns) {
        payload_drop(spread);
    }
    if (spread->fetch != NULL && state->now_ns >= spread->fetch->timeout_ns) {
        fetch_failed(spread, state);
    }
    if (state->now_ns >= spread->advertise_ns) {
        advertise_random(spread, state);
    }
}

uint64_t ring_spread_deadline(const struct ring_spread *spread) {
    uint64_t deadline_ns = spread->advertise_ns;
    if (spread->payload != NULL) {
        deadline_ns = time_earlier(deadline_ns, spread->payload_until_ns);
    }
    if (spread->fetch != NULL) {
        deadline_ns = time_earlier(deadline_ns, spread->fetch->timeout_ns);
    }
    return deadline_ns;
}

void ring_spread_stop(struct ring_spread *spread) {
    bulk_fetch_end(&spread->fetch);
    spread->advertise_ns = TIME_NEVER;
}

void ring_spread_deinit(struct ring_spread *spread) {
    bulk_fetch_end(&spread->fetch);
    installed_ring_release(spread->memory, spread->ring);
}
