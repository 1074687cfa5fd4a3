/* pull.c - see pull.h. */
#include "membership/protocol/exchange/pull.h"
#include "base/min_max.h"
#include "base/assert.h"
#include "membership/protocol/exchange/packed_snapshot.h"
#include "membership/state/node_state.h"
#include <string.h>

#define PULL_TIMEOUT_NS (15 * NS_PER_S) /* longer than the stream layer's own timeouts */
/* For messages that are still queued when the end of the stream is reported. */
#define PULL_GRACE_NS NS_PER_S

void pulls_init(struct pulls *pulls, uint64_t name_hash, uint64_t generation) {
    const struct message_header header = {MESSAGE_RECORDS, name_hash, generation};
    const struct wire_records busy = {.flags = RECORDS_BUSY | RECORDS_LAST};
    struct bytes_writer writer = bytes_writer_of(pulls->busy, sizeof(pulls->busy));
    bytes_put_u16(&writer, sizeof(pulls->busy) - 2);
    message_header_put(&writer, &header);
    wire_records_put(&writer, &busy);
    ASSERT(!writer.failed);
}

bool pull_is_active(const struct pulls *pulls, const struct node_state *state,
                    enum pull_purpose purpose) {
    const struct pull *pull = &pulls->streams[purpose];
    return pull->is_active && state->now_ns < pull->timeout_ns;
}

bool pull_is_answer(const struct pulls *pulls, const struct node_state *state,
                    enum pull_purpose purpose, const struct incoming_message *incoming) {
    const struct packet_source *source = incoming->source;
    return source->stream != 0 && pull_is_active(pulls, state, purpose) &&
           memcmp(&pulls->streams[purpose].address, &source->address, sizeof(source->address)) == 0;
}

/* Prepares a request. Digests are included if they fit in `capacity` bytes. */
static void new_request(struct pulls *pulls, struct node_state *state, uint64_t buckets,
                        bool has_sums, size_t capacity, struct wire_pull *request_out) {
    if (++pulls->last_request_id == 0) {
        pulls->last_request_id = 1; /* 0 marks records that match no request ID */
    }
    request_out->request_id = pulls->last_request_id;
    request_out->buckets = buckets;
    request_out->has_sums = has_sums;
    request_out->is_for_offer = false;
    if (has_sums && MESSAGE_HEADER_BYTES + wire_pull_bytes(request_out) <= capacity) {
        sub_buckets_sum(&state->table, buckets, request_out->request_id, &request_out->sums);
    } else {
        request_out->has_sums = false;
    }
}

void pull_by_datagram(struct pulls *pulls, struct node_state *state,
                      const struct henge_address *address, uint64_t generation, uint64_t buckets) {
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_PULL);
    if (writer.start == NULL) {
        return;
    }
    struct wire_pull request;
    new_request(pulls, state, buckets, true, state->settings.payload_bytes_max, &request);
    pulls->asked[pulls->asked_next] = (struct asked){request.request_id, buckets};
    pulls->asked_next = (pulls->asked_next + 1) % RECORDS_DATAGRAMS_MAX;
    wire_pull_put(&writer, &request);
    (void)message_commit(state, &writer, address, generation);
}

/* Creates a stream payload that contains this one message. */
static struct stream_payload *payload_of_request(struct pulls *pulls,
                                                 const struct node_state *state,
                                                 const struct wire_pull *request) {
    const size_t bytes = MESSAGE_HEADER_BYTES + wire_pull_bytes(request);
    struct stream_payload *payload = stream_payload_take(&pulls->payloads, 2 + bytes);
    if (payload == NULL) {
        return NULL;
    }
    struct bytes_writer writer = bytes_writer_of(payload->bytes, 2 + bytes);
    const struct message_header header = message_own_header(state, MESSAGE_PULL);
    bytes_put_u16(&writer, (uint16_t)bytes);
    message_header_put(&writer, &header);
    wire_pull_put(&writer, request);
    ASSERT(!writer.failed);
    payload->size = bytes_written(&writer);
    return payload;
}

bool pull_by_stream(struct pulls *pulls, struct node_state *state, enum pull_purpose purpose,
                    const struct henge_address *address, uint64_t generation, uint64_t buckets) {
    /* Replies are matched by source address, so only one pull per member can be active. */
    for (enum pull_purpose other = 0; other < PULL_PURPOSES; other++) {
        const struct henge_address *asked = &pulls->streams[other].address;
        if (pull_is_active(pulls, state, other) &&
            (other == purpose || memcmp(asked, address, sizeof(*address)) == 0)) {
            return false;
        }
    }
    /* A joiner sends no digests, because its table is still empty. Digests omit DEAD members. */
    const bool has_sums = purpose != PULL_FOR_JOIN && purpose != PULL_FOR_DEATHS &&
                          !state->settings.profile->is_sync_full;
    struct wire_pull request;
    new_request(pulls, state, buckets, has_sums, MESSAGE_BYTES_MAX, &request);
    request.is_for_offer = purpose == PULL_FOR_OFFER;
    struct stream_payload *payload = payload_of_request(pulls, state, &request);
    if (payload == NULL) {
        return false;
    }
    const struct packet_target target = {
        .address = *address, .generation = generation, .channel = CHANNEL_GOSSIP};
    if (!state->outbox->stream_request(state->outbox->context, &target, payload->bytes,
                                       payload->size, stream_payload_token(payload),
                                       request.request_id)) {
        stream_payload_release(&pulls->payloads, payload);
        return false;
    }
    pulls->streams[purpose] = (struct pull){.is_active = true,
                                            .request_id = request.request_id,
                                            .address = *address,
                                            .timeout_ns = state->now_ns + PULL_TIMEOUT_NS};
    return true;
}

/* Serving a PULL. */

/* Replies with up to RECORDS_DATAGRAMS_MAX datagrams. If that is not enough, sends nothing and
 * returns false. */
static bool answer_by_datagram(struct node_state *state, const struct incoming_message *incoming,
                               const struct henge_address *address, uint32_t request_id,
                               const struct sub_buckets *sub_buckets, bool changes_only) {
    uint8_t messages[RECORDS_DATAGRAMS_MAX][MESSAGE_BYTES_MAX];
    size_t bytes[RECORDS_DATAGRAMS_MAX];
    size_t capacity = state->settings.payload_bytes_max;
    capacity = capacity > MESSAGE_BYTES_MAX ? MESSAGE_BYTES_MAX : capacity;
    struct snapshot snapshot;
    snapshot_start(&snapshot, state, sub_buckets, changes_only);
    uint16_t count = 0;
    do {
        if (count == RECORDS_DATAGRAMS_MAX) {
            return false;
        }
        bytes[count] = snapshot_message(&snapshot, messages[count], capacity, request_id, count);
        count++;
    } while (snapshot.has_next);
    if (snapshot.has_skipped) {
        return false;
    }
    for (uint16_t i = 0; i < count; i++) {
        if (token_bucket_take(&state->replies, state->now_ns)) {
            (void)message_copy(state, messages[i], bytes[i], address,
                               incoming->header.source_generation);
        }
    }
    return true;
}

static struct sub_buckets sub_buckets_asked(const struct node_state *state,
                                            const struct wire_pull *request) {
    if (request->is_for_offer && request->has_sums && request->buckets == BUCKETS_ALL) {
        return sub_buckets_lacking(&state->table, request->request_id, &request->sums);
    }
    return request->has_sums ? differing_sub_buckets(&state->table, request->buckets,
                                                     request->request_id, &request->sums)
                             : sub_buckets_of(request->buckets);
}

/* Returns NULL if all payloads are in use or allocation fails. */
static struct stream_payload *pack(struct stream_payloads *payloads, const struct node_state *state,
                                   const struct sub_buckets *sub_buckets) {
    struct stream_payload *payload =
        stream_payload_take(payloads, PACKED_HEADER_BYTES + PACKED_MESSAGE_BYTES_MAX);
    if (payload == NULL) {
        return NULL;
    }
    struct bytes_writer writer = bytes_writer_of(payload->bytes, PACKED_HEADER_BYTES);
    struct snapshot snapshot;
    packed_header_put(&writer, state);
    payload->size = PACKED_HEADER_BYTES;
    payload->is_packed = true;
    snapshot_start(&snapshot, state, sub_buckets, false);
    do {
        /* Extrapolate the size of the rest of the table from what has been written. */
        const size_t rest =
            (payload->size / (snapshot.slot + 1) + 1) * (state->table.count - snapshot.slot);
        payload = stream_payload_reserve(payloads, payload, PACKED_MESSAGE_BYTES_MAX, rest);
        if (payload == NULL) {
            return NULL;
        }
        writer = bytes_writer_of(&payload->bytes[payload->size], PACKED_MESSAGE_BYTES_MAX);
        packed_message_put(&writer, &snapshot);
        payload->size += bytes_written(&writer);
    } while (snapshot.has_next);
    return stream_payload_fit(payloads, payload);
}

/* Creates a snapshot for a stream. It has no request ID, so that joiners can share it, and needs
 * none because a stream carries only one request. */
static struct stream_payload *payload_of_snapshot(struct pulls *pulls,
                                                  const struct node_state *state,
                                                  const struct sub_buckets *sub_buckets) {
    struct stream_payload *payload = pack(&pulls->payloads, state, sub_buckets);
    return payload == NULL || state->outbox->stream_answer_packed != NULL
               ? payload
               : stream_payload_unpack(&pulls->payloads, payload);
}

/* Sends the changes since the shared snapshot was taken, as datagrams. They go to the address in
 * the requester's record, because the stream's source port does not receive datagrams. Returns
 * false if there are too many changes or the requester is unknown. */
static bool send_changes(struct node_state *state, const struct incoming_message *incoming) {
    if (!state->table.has_changes) {
        return true;
    }
    const uint32_t slot = table_find(&state->table, incoming->header.source_name_hash);
    const struct sub_buckets all = sub_buckets_of(BUCKETS_ALL);
    return slot != NO_SLOT &&
           answer_by_datagram(state, incoming, &member_at(state, slot)->record->address, 0, &all,
                              true);
}

/* In a join burst, a seed gets hundreds of requests for its table, and other members one or two.
 * A large snapshot is worth keeping only on the seed. */
enum { POPULAR_REQUESTS = 4, SMALL_SNAPSHOT_BYTES = 64 * 1024 };

/* The shared snapshot has the ages of DEAD members as of the time it was taken. */
static bool has_stale_ages(const struct stream_payloads *payloads, const struct node_state *state) {
    const uint64_t made_ns = payloads->shared_until_ns - STREAM_PAYLOAD_SHARED_NS;
    return state->settings.removal_delay_ns > 0 && state->table.statuses[HENGE_DEAD] > 0 &&
           state->now_ns - made_ns > state->settings.probe_period_ns / 2;
}

/* Returns the payload for a reply, with one reference for the caller. A whole table is served from
 * the shared snapshot if the changes since then fit in datagrams, and otherwise from a new one.
 * Returns NULL if all payloads are in use or allocation fails. */
static struct stream_payload *payload_of_answer(struct pulls *pulls, struct node_state *state,
                                                const struct incoming_message *incoming,
                                                const struct wire_pull *request) {
    struct stream_payloads *payloads = &pulls->payloads;
    const struct sub_buckets sub_buckets = sub_buckets_asked(state, request);
    if (request->buckets != BUCKETS_ALL || request->has_sums) {
        return payload_of_snapshot(pulls, state, &sub_buckets);
    }
    stream_payloads_step(payloads, state->now_ns);
    struct stream_payload *shared =
        payloads->shared != NO_SLOT ? payloads->entries[payloads->shared] : NULL;
    pulls->whole_requests =
        shared == NULL ? 1 : (uint8_t)min_of(pulls->whole_requests + 1, (int)POPULAR_REQUESTS);
    if (shared != NULL && shared->size > 0 && !has_stale_ages(payloads, state) &&
        send_changes(state, incoming)) {
        shared->references++;
        return shared;
    }
    struct stream_payload *payload = payload_of_snapshot(pulls, state, &sub_buckets);
    if (payload != NULL) {
        stream_payload_share(payloads, payload, state->now_ns);
        table_changes_clear(&state->table);
        pulls->shared_slots = state->table.count;
    }
    return payload;
}

static bool is_worth_keeping(const struct pulls *pulls, const struct node_state *state) {
    const struct stream_payloads *payloads = &pulls->payloads;
    const uint32_t lacking = state->table.count - pulls->shared_slots;
    /* In a join burst, it soon lacks more members than datagrams can supply. */
    return lacking <= RECORDS_DATAGRAMS_MAX * MESSAGE_UPDATES_MAX &&
           (payloads->entries[payloads->shared]->size <= SMALL_SNAPSHOT_BYTES ||
            pulls->whole_requests >= POPULAR_REQUESTS);
}

/* The entry of the shared snapshot is kept until it expires, even without its content. */
void pulls_step(struct pulls *pulls, const struct node_state *state) {
    stream_payloads_step(&pulls->payloads, state->now_ns);
    if (pulls->payloads.shared != NO_SLOT && !is_worth_keeping(pulls, state)) {
        stream_payloads_empty_shared(&pulls->payloads);
    }
}

static bool lend(const struct outbox *outbox, uint32_t stream,
                 const struct stream_payload *payload) {
    stream_answer_function *answer =
        payload->is_packed ? outbox->stream_answer_packed : outbox->stream_answer;
    return answer != NULL && answer(outbox->context, stream, payload->bytes, payload->size,
                                    stream_payload_token(payload));
}

static void answer_by_stream(struct pulls *pulls, struct node_state *state,
                             const struct incoming_message *incoming,
                             const struct wire_pull *request) {
    const struct outbox *outbox = state->outbox;
    const uint32_t stream = incoming->source->stream;
    struct stream_payload *payload = payload_of_answer(pulls, state, incoming, request);
    if (payload == NULL) {
        /* This reply needs no allocation. Its token is 0, so no completion is reported. */
        (void)outbox->stream_answer(outbox->context, stream, pulls->busy, sizeof(pulls->busy), 0);
    } else if (!lend(outbox, stream, payload)) {
        stream_payload_release(&pulls->payloads, payload);
    }
}

void pull_receive(struct pulls *pulls, struct node_state *state,
                  struct incoming_message *incoming) {
    struct wire_pull request;
    /* A node that has left serves no records, because its table goes stale. */
    if (!incoming_validate(state, incoming, wire_pull_get(&incoming->reader, &request)) ||
        !node_state_is_active(state)) {
        return;
    }
    if (incoming->source->stream != 0) {
        answer_by_stream(pulls, state, incoming, &request);
        return;
    }
    const struct sub_buckets sub_buckets = sub_buckets_asked(state, &request);
    if (answer_by_datagram(state, incoming, &incoming->source->address, request.request_id,
                           &sub_buckets, false)) {
        return;
    }
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_RECORDS);
    if (writer.start != NULL) {
        const struct wire_records too_many = {.request_id = request.request_id,
                                              .flags = RECORDS_USE_STREAM | RECORDS_LAST};
        wire_records_put(&writer, &too_many);
        message_answer(state, incoming, &writer);
    }
}

/* Receiving the reply to a PULL. */

static void follow_by_stream(struct pulls *pulls, struct node_state *state,
                             const struct incoming_message *incoming, uint32_t request_id) {
    for (size_t i = 0; i < RECORDS_DATAGRAMS_MAX; i++) {
        if (pulls->asked[i].request_id == request_id && request_id != 0) {
            (void)pull_by_stream(pulls, state, PULL_FOR_SYNC, &incoming->source->address,
                                 incoming->header.source_generation, pulls->asked[i].buckets);
            return;
        }
    }
}

static enum join_pull end_pull(struct pull *pull, enum pull_purpose purpose, bool is_complete) {
    pull->is_active = false;
    pull->is_complete = is_complete;
    if (purpose != PULL_FOR_JOIN) {
        return JOIN_PULL_OPEN;
    }
    return is_complete ? JOIN_PULL_COMPLETE : JOIN_PULL_FAILED;
}

static enum join_pull take_part(struct pulls *pulls, struct node_state *state,
                                const struct packet_source *source,
                                const struct wire_records *records) {
    for (enum pull_purpose purpose = 0; purpose < PULL_PURPOSES; purpose++) {
        struct pull *pull = &pulls->streams[purpose];
        if (!pull_is_active(pulls, state, purpose) ||
            memcmp(&pull->address, &source->address, sizeof(pull->address)) != 0) {
            continue;
        }
        if (pull->stream == 0 && records->part == 0) {
            pull->stream = source->stream;
        }
        if (pull->stream != source->stream) {
            continue; /* from an earlier stream to the same member */
        }
        if (records->part != pull->next_part++ || (records->flags & RECORDS_BUSY) != 0) {
            return end_pull(pull, purpose, false);
        }
        return (records->flags & RECORDS_LAST) != 0 ? end_pull(pull, purpose, true)
                                                    : JOIN_PULL_OPEN;
    }
    return JOIN_PULL_OPEN;
}

enum join_pull pull_applied(struct pulls *pulls, struct node_state *state,
                            const struct incoming_message *incoming,
                            const struct wire_records *records) {
    if (incoming->source->stream != 0) {
        return take_part(pulls, state, incoming->source, records);
    }
    if ((records->flags & RECORDS_USE_STREAM) != 0) {
        follow_by_stream(pulls, state, incoming, records->request_id);
    }
    return JOIN_PULL_OPEN;
}

enum join_pull pull_stream_ended(struct pulls *pulls, const struct node_state *state,
                                 uint64_t request_token, bool failed) {
    for (enum pull_purpose purpose = 0; purpose < PULL_PURPOSES; purpose++) {
        struct pull *pull = &pulls->streams[purpose];
        if (!pull->is_active || pull->request_id != request_token) {
            continue;
        }
        if (failed) {
            return end_pull(pull, purpose, false);
        }
        pull->timeout_ns = time_earlier(pull->timeout_ns, state->now_ns + PULL_GRACE_NS);
    }
    return JOIN_PULL_OPEN;
}
