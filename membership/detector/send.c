/* membership/detector/send.c - the detector's outgoing messages.
 *
 * Most are datagrams, but a request and its reply can also use a stream. If the path drops
 * datagrams but passes streams, as some firewalls do, this last attempt of a probe shows that the
 * member is alive. */
#include "membership/detector/detector.h"
#include "membership/detector/detector_internal.h"

#include "base/assert.h"
#include "base/clock.h"
#include "henge/members.h"

static const enum henge_memory_tag TAG = HENGE_MEMORY_MEMBER;

uint32_t send_next_sequence(struct detector *detector) {
    if (++detector->sequence == 0) {
        detector->sequence = 1;
    }
    sent_times_add(&detector->sent_times, detector->sequence, detector->now_ns);
    return detector->sequence;
}

/* All profiles notify a peer that it is considered dead, but only some that it is suspected. */
struct held send_held(const struct detector *detector, const struct peer *peer) {
    const struct detector_peer *known = peers_known(&detector->peers, peer);
    if (known->status == HENGE_DEAD) {
        return (struct held){.flags = HELD_DEAD, .version = known->version};
    }
    if (known->status == HENGE_SUSPECT && detector->settings.profile->has_buddy_notice) {
        return (struct held){.flags = HELD_SUSPECT, .version = known->version};
    }
    return (struct held){0};
}

struct vitals send_vitals(const struct detector *detector) {
    uint64_t age_ms = detector->now_ns > detector->fingerprint_since_ns
                          ? (detector->now_ns - detector->fingerprint_since_ns) / NS_PER_MS
                          : 0;
    return (struct vitals){.version = detector->version,
                           .fingerprint = detector->fingerprint,
                           .fingerprint_age_ms =
                               age_ms > UINT32_MAX ? UINT32_MAX : (uint32_t)age_ms};
}

uint8_t send_checksums(const struct detector *detector, uint32_t sequence) {
    return probe_wire_checksums(detector->ring, detector->shared_settings, sequence);
}

static struct message_header header_of(const struct detector *detector, uint8_t type) {
    return (struct message_header){.type = type,
                                   .source_name_hash = detector->settings.name_hash,
                                   .source_generation = detector->generation};
}

bool send_message(struct detector *detector, const struct henge_address *address,
                  uint64_t generation, uint8_t type, struct probe_message *message) {
    const struct outbox *outbox = detector->outbox;
    size_t capacity = 0;
    uint8_t *buffer = outbox->begin(outbox->context, &capacity);
    if (buffer == NULL) {
        return false;
    }
    struct packet_target target = {
        .address = *address, .generation = generation, .channel = CHANNEL_DETECTOR};
    struct bytes_writer writer = bytes_writer_of(buffer, capacity);
    message->header = header_of(detector, type);
    probe_wire_put(&writer, message);
    outbox->commit(outbox->context, &target, writer.failed ? 0 : bytes_written(&writer));
    return !writer.failed;
}

/* The index of a free payload, or DETECTOR_STREAM_PAYLOADS_MAX if there is none. */
static uint32_t free_payload(struct detector *detector) {
    for (uint32_t i = 0; i < DETECTOR_STREAM_PAYLOADS_MAX; i++) {
        struct lent_payload **payload = &detector->stream_payloads[i];
        if (*payload == NULL) {
            *payload = memory_alloc_zeroed(detector->memory, sizeof(**payload), TAG);
            return *payload != NULL ? i : DETECTOR_STREAM_PAYLOADS_MAX;
        }
        if (!(*payload)->is_lent) {
            return i;
        }
    }
    return DETECTOR_STREAM_PAYLOADS_MAX;
}

/* Sends the message on a new stream to `target`, or as a reply on `stream` if that is NULL. */
static bool send_by_stream(struct detector *detector, const struct packet_target *target,
                           uint32_t stream, const struct probe_message *message) {
    const struct outbox *outbox = detector->outbox;
    if (outbox->stream_request == NULL || outbox->stream_answer == NULL) {
        return false;
    }
    uint32_t at = free_payload(detector);
    if (at == DETECTOR_STREAM_PAYLOADS_MAX) {
        return false;
    }
    struct lent_payload *payload = detector->stream_payloads[at];
    struct bytes_writer length = bytes_writer_of(payload->bytes, 2);
    struct bytes_writer body = bytes_writer_of(payload->bytes + 2, sizeof(payload->bytes) - 2);
    probe_wire_put(&body, message);
    ASSERT(!body.failed);
    bytes_put_u16(&length, (uint16_t)bytes_written(&body));
    const size_t bytes = 2 + bytes_written(&body);
    const uint64_t token = TOKEN_DETECTOR | ((uint64_t)at + 1);
    payload->is_lent =
        target != NULL
            ? outbox->stream_request(outbox->context, target, payload->bytes, bytes, token, 0)
            : outbox->stream_answer(outbox->context, stream, payload->bytes, bytes, token);
    return payload->is_lent;
}

void detector_stream_payload_done(struct detector *detector, uint64_t token) {
    uint64_t index = (token & ~TOKEN_DETECTOR) - 1;
    ASSERT((token & TOKEN_DETECTOR) != 0 && index < DETECTOR_STREAM_PAYLOADS_MAX);
    ASSERT(detector->stream_payloads[index]->is_lent);
    detector->stream_payloads[index]->is_lent = false;
}

uint32_t send_busy_streams(const struct detector *detector) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < DETECTOR_STREAM_PAYLOADS_MAX; i++) {
        count += detector->stream_payloads[i] != NULL && detector->stream_payloads[i]->is_lent;
    }
    return count;
}

void send_deinit(struct detector *detector) {
    for (uint32_t i = 0; i < DETECTOR_STREAM_PAYLOADS_MAX; i++) {
        memory_release(detector->memory, detector->stream_payloads[i], sizeof(struct lent_payload),
                       TAG);
    }
}

bool send_message_by_stream(struct detector *detector, const struct henge_address *address,
                            uint64_t generation, uint8_t type, struct probe_message *message) {
    const struct packet_target target = {
        .address = *address, .generation = generation, .channel = CHANNEL_DETECTOR};
    message->header = header_of(detector, type);
    return send_by_stream(detector, &target, 0, message);
}

bool send_stream_answer(struct detector *detector, uint32_t stream, uint8_t type,
                        struct probe_message *message) {
    message->header = header_of(detector, type);
    return send_by_stream(detector, NULL, stream, message);
}

bool send_answer(struct detector *detector, const struct incoming *question, uint8_t type,
                 struct probe_message *message) {
    const struct packet_source *source = question->source;
    if (source->stream == 0) {
        return send_message(detector, &source->address, question->message->header.source_generation,
                            type, message);
    }
    return send_stream_answer(detector, source->stream, type, message);
}

static struct probe_message ping_of(const struct detector *detector, const struct peer *peer,
                                    uint32_t sequence, const struct held *held) {
    const struct detector_peer *target = peers_known(&detector->peers, peer);
    return (struct probe_message){.header = header_of(detector, MESSAGE_PING),
                                  .sequence = sequence,
                                  .name_hash = target->name_hash,
                                  .generation = target->generation,
                                  .held = held != NULL ? *held : send_held(detector, peer),
                                  .vitals = send_vitals(detector),
                                  .checksums = send_checksums(detector, sequence)};
}

bool send_ping(struct detector *detector, const struct peer *peer, uint32_t sequence,
               const struct held *held) {
    struct probe_message message = ping_of(detector, peer, sequence, held);
    const struct detector_peer *target = peers_known(&detector->peers, peer);
    return send_message(detector, &target->address, target->generation, MESSAGE_PING, &message);
}

bool send_ping_by_stream(struct detector *detector, const struct peer *peer, uint32_t sequence,
                         const struct held *held) {
    struct probe_message message = ping_of(detector, peer, sequence, held);
    const struct detector_peer *target = peers_known(&detector->peers, peer);
    return send_message_by_stream(detector, &target->address, target->generation, MESSAGE_PING,
                                  &message);
}
