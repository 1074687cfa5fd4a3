/* bulk_transfer.c - see bulk_transfer.h. */
#include "membership/protocol/exchange/bulk_transfer.h"
#include "base/assert.h"
#include "membership/state/node_state.h"
#include <string.h>

/* The maximum wait for a part. Longer than the stream layer's own timeouts. */
#define FETCH_TIMEOUT_NS (15 * NS_PER_S)
/* The extra wait for parts that are still queued when the end of the stream is reported. */
#define FETCH_GRACE_NS NS_PER_S

/* The size of a message, excluding its part. */
static size_t message_bytes(enum message_type type) {
    return MESSAGE_HEADER_BYTES +
           (type == MESSAGE_TOPOLOGY ? (size_t)WIRE_TOPOLOGY_BYTES : (size_t)WIRE_RING_BYTES);
}

/* Writes one record of a stream payload. */
static void record_put(struct bytes_writer *writer, const struct node_state *state,
                       enum message_type type, const struct wire_ring *body) {
    const struct message_header header = message_own_header(state, type);
    bytes_put_u16(writer, (uint16_t)(message_bytes(type) + body->part_bytes));
    message_header_put(writer, &header);
    if (type == MESSAGE_TOPOLOGY) {
        wire_topology_put(writer, body);
    } else {
        wire_ring_put(writer, body);
    }
    ASSERT(!writer->failed);
}

/* --- Sending --- */

void bulk_empty_init(struct bulk_empty *empty, const struct node_state *state,
                     enum message_type type) {
    struct bytes_writer writer = bytes_writer_of(empty->bytes, sizeof(empty->bytes));
    record_put(&writer, state, type, &(struct wire_ring){.flags = RING_LAST});
    empty->size = (uint8_t)bytes_written(&writer);
}

struct stream_payload *bulk_payload_create(struct stream_payloads *payloads,
                                           const struct node_state *state, enum message_type type,
                                           const struct wire_ring *body, const uint8_t *content,
                                           size_t size) {
    const size_t part_bytes = MESSAGE_BYTES_MAX - message_bytes(type);
    const size_t parts = size == 0 ? 1 : (size + part_bytes - 1) / part_bytes;
    struct stream_payload *payload =
        stream_payload_take(payloads, parts * (2 + message_bytes(type)) + size);
    if (payload == NULL) {
        return NULL;
    }
    struct bytes_writer writer = bytes_writer_of(payload->bytes, payload->capacity);
    struct bytes_reader reader = bytes_reader_of(content, size);
    for (size_t i = 0; i < parts; i++) {
        struct wire_ring part = *body;
        const bool is_last = i + 1 == parts;
        part.flags |= is_last ? RING_LAST : 0;
        part.offset += (uint32_t)(i * part_bytes);
        part.part_bytes = (uint16_t)(is_last ? bytes_left(&reader) : part_bytes);
        part.part = bytes_get(&reader, part.part_bytes);
        record_put(&writer, state, type, &part);
    }
    payload->size = bytes_written(&writer);
    return payload;
}

void bulk_answer(struct stream_payloads *payloads, const struct node_state *state, uint32_t stream,
                 struct stream_payload *payload, const struct bulk_empty *empty) {
    const struct outbox *outbox = state->outbox;
    if (payload == NULL) {
        if (empty != NULL) {
            (void)outbox->stream_answer(outbox->context, stream, empty->bytes, empty->size, 0);
        }
    } else if (!outbox->stream_answer(outbox->context, stream, payload->bytes, payload->size,
                                      stream_payload_token(payload))) {
        stream_payload_release(payloads, payload);
    }
}

bool bulk_request(struct stream_payloads *payloads, const struct node_state *state,
                  const struct packet_target *target, enum message_type type,
                  const struct wire_ring *request, uint64_t request_token) {
    const struct outbox *outbox = state->outbox;
    struct stream_payload *payload =
        outbox->stream_request != NULL
            ? stream_payload_take(payloads, 2 + message_bytes(type) + request->part_bytes)
            : NULL;
    if (payload == NULL) {
        return false;
    }
    struct bytes_writer writer = bytes_writer_of(payload->bytes, payload->capacity);
    record_put(&writer, state, type, request);
    payload->size = bytes_written(&writer);
    if (!outbox->stream_request(outbox->context, target, payload->bytes, payload->size,
                                stream_payload_token(payload), request_token)) {
        stream_payload_release(payloads, payload);
        return false;
    }
    return true;
}

/* --- Receiving --- */

struct bulk_fetch *bulk_fetch_create(struct stream_payloads *payloads,
                                     const struct node_state *state,
                                     const struct packet_target *target, enum message_type type,
                                     const struct wire_ring *request, uint64_t request_token) {
    struct bulk_fetch *fetch = memory_alloc(state->memory, sizeof(*fetch), HENGE_MEMORY_RING);
    if (fetch == NULL) {
        return NULL;
    }
    *fetch = (struct bulk_fetch){.memory = state->memory,
                                 .address = target->address,
                                 .request_token = request_token,
                                 .progress_ns = state->now_ns,
                                 .timeout_ns = state->now_ns + FETCH_TIMEOUT_NS};
    if (!bulk_request(payloads, state, target, type, request, request_token)) {
        bulk_fetch_end(&fetch);
    }
    return fetch;
}

void bulk_fetch_end(struct bulk_fetch **fetch) {
    struct bulk_fetch *ended = *fetch;
    if (ended != NULL) {
        memory_release(ended->memory, ended->bytes, ended->capacity, HENGE_MEMORY_RING);
        memory_release(ended->memory, ended, sizeof(*ended), HENGE_MEMORY_RING);
        *fetch = NULL;
    }
}

static bool reserve(struct bulk_fetch *fetch, size_t size) {
    if (size <= fetch->capacity) {
        return true;
    }
    const size_t capacity = size > 2 * fetch->capacity ? size : 2 * fetch->capacity;
    uint8_t *bytes = size > RING_BYTES_MAX
                         ? NULL
                         : memory_resize(fetch->memory, fetch->bytes, fetch->capacity, capacity,
                                         HENGE_MEMORY_RING);
    if (bytes != NULL) {
        fetch->bytes = bytes;
        fetch->capacity = capacity;
    }
    return bytes != NULL;
}

/* Parts arrive in order, unless this node had no buffer for one. */
static bool append(struct bulk_fetch *fetch, const struct wire_ring *part) {
    if (part->offset == 0) {
        fetch->id = part->id;
    }
    if (part->offset != fetch->size || !ring_id_is_equal(&part->id, &fetch->id) ||
        !reserve(fetch, fetch->size + part->part_bytes)) {
        return false;
    }
    memcpy(fetch->bytes + fetch->size, part->part, part->part_bytes);
    fetch->size += part->part_bytes;
    return true;
}

enum bulk_progress bulk_fetch_receive(struct bulk_fetch *fetch, const struct node_state *state,
                                      const struct packet_source *source,
                                      const struct wire_ring *part, size_t size_max) {
    if (fetch == NULL || memcmp(&fetch->address, &source->address, sizeof(fetch->address)) != 0) {
        return BULK_PENDING;
    }
    if (fetch->stream == 0 && part->offset == 0) {
        fetch->stream = source->stream;
    }
    if (fetch->stream != source->stream) {
        return BULK_PENDING; /* from an earlier stream to the same member */
    }
    if (fetch->size + part->part_bytes > size_max) {
        return BULK_TOO_LARGE;
    }
    if (part->part_bytes == 0 || !append(fetch, part)) {
        return BULK_FAILED;
    }
    fetch->progress_ns = state->now_ns;
    fetch->timeout_ns = state->now_ns + FETCH_TIMEOUT_NS; /* a large transfer may take minutes */
    return (part->flags & RING_LAST) != 0 ? BULK_COMPLETE : BULK_PENDING;
}

bool bulk_fetch_stream_ended(struct bulk_fetch *fetch, const struct node_state *state,
                             uint64_t request_token, bool failed) {
    if (fetch == NULL || fetch->request_token != request_token) {
        return false;
    }
    fetch->timeout_ns = time_earlier(fetch->timeout_ns, state->now_ns + FETCH_GRACE_NS);
    return failed;
}
