/* io/stream/stream_frames.c - decodes received bytes into frames, and encodes records for sending.
 * See stream_hub.h. */
#include "base/assert.h"
#include "io/stream/stream_hub.h"
#include <endian.h>
#include <string.h>

static uint32_t load_u16(const uint8_t *from) {
    uint16_t word;
    memcpy(&word, from, sizeof(word));
    return le16toh(word);
}

static void store_u16(uint8_t *to, uint32_t value) {
    uint16_t word = htole16((uint16_t)value);
    memcpy(to, &word, sizeof(word));
}

static void add_to_waiting(struct stream_hub *hub, struct hub_stream *stream) {
    list_remove(&stream->waiting);
    list_insert_last(&hub->waiting, &stream->waiting);
}

/* Returns false if the consumer is full. The callback may close the stream. */
static bool hand_over(struct stream_hub *hub, struct hub_stream *stream, struct buffer *buffer) {
    if (hub->sink.on_frame(hub->sink.context, buffer)) {
        return true;
    }
    if (stream->state != HUB_OPEN) {
        stream_buffer_give(hub, buffer);
        return false;
    }
    stream->refused = buffer;
    add_to_waiting(hub, stream);
    return false;
}

static void forged(struct stream_hub *hub, struct hub_stream *stream, enum seal_refusal refusal) {
    const struct henge_address peer = stream->peer;
    hub_close(hub, stream, false);
    hub->sink.on_forged(hub->sink.context, stream->endpoint, &peer, refusal);
}

/* Returns false if the stream has been closed. */
static bool admit(struct stream_hub *hub, struct hub_stream *stream, const struct buffer *buffer,
                  const struct seal_opened *opened) {
    const struct seal_envelope *envelope = &opened->envelope;
    if (!stream->is_server) {
        const bool is_answer =
            envelope->run == stream->envelope.run && envelope->receiver == stream->request_counter;
        if (!is_answer) {
            forged(hub, stream, SEAL_REFUSED_REPLAY);
        }
        return is_answer;
    }
    if (!hub->sink.admits(hub->sink.context, buffer, opened)) {
        hub_close(hub, stream, false);
        return false;
    }
    if (stream->is_server && stream->frames == 0) {
        stream->envelope.run = envelope->run;
        stream->envelope.receiver = (uint32_t)opened->counter;
    }
    return true;
}

/* Returns false if the stream has been closed. */
static bool open_frame(struct stream_hub *hub, struct hub_stream *stream, struct buffer *buffer) {
    const struct seal_keyring *keyring = hub->settings.keyring;
    struct seal_opened opened;
    if (!seal_open(keyring, buffer->packet, buffer->packet_bytes, &opened)) {
        forged(hub, stream, seal_refusal_of(keyring, buffer->packet, buffer->packet_bytes));
        return false;
    }
    buffer_opened(buffer, &opened);
    buffer->endpoint = stream->endpoint;
    buffer->stream = stream->id;
    buffer->peer = stream->peer;
    return admit(hub, stream, buffer, &opened);
}

/* The size of the frame at `in + at`, including its header. Returns 0 if it is incomplete, or
 * UINT32_MAX if its length is invalid. */
static uint32_t frame_at(const struct hub_stream *stream, uint32_t at) {
    uint32_t left = stream->in_bytes - at;
    if (left < FRAME_HEADER_BYTES) {
        return 0;
    }
    uint32_t bytes = load_u16(stream->in + at);
    if (bytes < SEAL_OVERHEAD_BYTES || bytes > PACKET_BYTES_MAX) {
        return UINT32_MAX;
    }
    return left - FRAME_HEADER_BYTES < bytes ? 0 : FRAME_HEADER_BYTES + bytes;
}

/* Consumes one frame of `bytes`, including its header. Returns false if decoding must stop. */
static bool take_frame(struct stream_hub *hub, struct hub_stream *stream, uint32_t at,
                       uint32_t bytes, uint64_t now_ns) {
    struct buffer *buffer = buffer_take(&hub->pool);
    buffer->packet_bytes = bytes - FRAME_HEADER_BYTES;
    buffer->received_ns = now_ns;
    memcpy(buffer->packet, stream->in + at + FRAME_HEADER_BYTES, buffer->packet_bytes);
    if (!open_frame(hub, stream, buffer)) {
        stream_buffer_give(hub, buffer);
        return false;
    }
    stream->frames++;
    if (stream->is_half_open) {
        hub_authenticated(hub, stream);
    } else if (!stream->is_server) {
        hub_touch(hub, stream);
    }
    return hand_over(hub, stream, buffer);
}

/* Decodes frames until the input or the buffers run out, or the consumer is full. */
static void take_frames(struct stream_hub *hub, struct hub_stream *stream) {
    const uint64_t now_ns = transport_now(hub->settings.transport);
    uint32_t at = 0;
    while (stream->state == HUB_OPEN && stream->refused == NULL) {
        uint32_t bytes = frame_at(stream, at);
        if (bytes == 0) {
            break;
        }
        if (bytes == UINT32_MAX) {
            forged(hub, stream, SEAL_REFUSED_FOREIGN);
            return;
        }
        if (hub->pool.free_count == 0) {
            hub->is_short_of_buffers = true;
            add_to_waiting(hub, stream);
            break;
        }
        stream->taken_bytes = at + bytes;
        bool may_go_on = take_frame(hub, stream, at, bytes, now_ns);
        at += bytes;
        if (!may_go_on) {
            break;
        }
    }
    stream->in_bytes -= at;
    memmove(stream->in, stream->in + at, stream->in_bytes);
}

static bool is_waiting(const struct hub_stream *stream) {
    return !list_is_empty(&stream->waiting);
}

void hub_pump_in(struct stream_hub *hub, struct hub_stream *stream) {
    if (stream->is_reading || stream->state != HUB_OPEN) {
        return;
    }
    struct buffer *refused = stream->refused;
    if (refused != NULL) {
        stream->refused = NULL;
        (void)hand_over(hub, stream, refused);
    }
    if (!is_waiting(stream)) {
        take_frames(hub, stream);
    }
    if (stream->state == HUB_OPEN && !is_waiting(stream)) {
        stream->is_reading = true;
        stream_read(hub->settings.transport, stream->id, stream->in + stream->in_bytes,
                    STREAM_BUFFER_BYTES - stream->in_bytes);
    }
}

/* Seals as many records as fit in the output buffer. */
static void seal_records(struct stream_hub *hub, struct hub_stream *stream) {
    struct seal_sender *sender = hub->sink.sender_of(hub->sink.context);
    while (stream->payload_at < stream->payload_bytes) {
        size_t left = stream->payload_bytes - stream->payload_at;
        const uint8_t *record = stream->payload + stream->payload_at;
        ASSERT(left >= FRAME_HEADER_BYTES);
        size_t payload_bytes = load_u16(record);
        size_t frame_bytes = FRAME_HEADER_BYTES + SEAL_OVERHEAD_BYTES + payload_bytes;
        ASSERT(payload_bytes <= left - FRAME_HEADER_BYTES);
        ASSERT(frame_bytes <= FRAME_HEADER_BYTES + PACKET_BYTES_MAX);
        if (frame_bytes > STREAM_BUFFER_BYTES - stream->out_end) {
            return;
        }
        uint8_t *frame = stream->out + stream->out_end;
        uint8_t *packet = frame + FRAME_HEADER_BYTES;
        memcpy(packet + SEAL_HEADER_BYTES, record + FRAME_HEADER_BYTES, payload_bytes);
        store_u16(frame, (uint32_t)seal_close(hub->settings.keyring, sender, &stream->envelope,
                                              packet, payload_bytes));
        if (stream->payload_at == 0) {
            stream->request_counter = (uint32_t)sender->counter;
        }
        stream->out_end += (uint32_t)frame_bytes;
        stream->payload_at += FRAME_HEADER_BYTES + payload_bytes;
    }
}

void hub_pump_out(struct stream_hub *hub, struct hub_stream *stream) {
    if (stream->is_writing || stream->state != HUB_OPEN || stream->cannot_write) {
        return;
    }
    if (stream->out_start == stream->out_end && stream->payload != NULL) {
        stream->out_start = 0;
        stream->out_end = 0;
        seal_records(hub, stream);
    }
    if (stream->out_start < stream->out_end) {
        stream->is_writing = true;
        stream_write(hub->settings.transport, stream->id, stream->out + stream->out_start,
                     stream->out_end - stream->out_start);
    } else if (stream->is_server && stream->has_payload) {
        hub_close(hub, stream, true);
    }
    if (stream->payload != NULL && stream->payload_at == stream->payload_bytes) {
        hub_payload_done(hub, stream);
    }
}
