/* io/stream/stream_hub.c - requests and replies over streams. See stream.h and stream_hub.h.
 *
 *   client   FREE -> CONNECTING -> OPEN -> CLOSING -> FREE; a connect that fails: -> FREE
 *   server   FREE -> OPEN -> CLOSING -> FREE
 *
 * The end of a stream is reported in one place, `finish`, after the transport has closed it. Only a
 * fully sealed payload is returned earlier.
 *
 * Deadlines are counted from the first step after any progress. The hub has no clock, and the time
 * of the previous step may predate the sleep that the progress interrupted. */
#include "base/assert.h"
#include "base/clock.h"
#include "io/stream/stream_hub.h"
#include "io/transport/transport.h"

/* Unauthenticated clients may use up to 1 / HALF_OPEN_SHARE of all streams. Beyond that, the oldest
 * is closed. Legitimate clients need only one round trip, so they are rarely the oldest. */
enum { HALF_OPEN_SHARE = 2 };

static uint32_t half_open_max(const struct stream_hub *hub) {
    uint32_t share = hub->settings.streams_max / HALF_OPEN_SHARE;
    return share > 0 ? share : 1;
}

static uint32_t slots_count(const struct stream_hub *hub) {
    return hub->settings.streams_max + hub->settings.other_streams_max;
}

static bool allocate_parts(struct stream_hub *hub) {
    const struct stream_hub_settings *settings = &hub->settings;
    struct memory *memory = hub->memory;
    hub->streams = memory_alloc_array(memory, settings->streams_max, sizeof(struct hub_stream),
                                      HENGE_MEMORY_NET);
    hub->area =
        memory_alloc_discardable(memory, (size_t)settings->streams_max * 2 * STREAM_BUFFER_BYTES,
                                 alignof(max_align_t), HENGE_MEMORY_NET);
    hub->in_use =
        memory_alloc_array(memory, settings->endpoints_max, sizeof(uint32_t), HENGE_MEMORY_NET);
    hub->by_slot = memory_alloc_array(memory, slots_count(hub), sizeof(uint32_t), HENGE_MEMORY_NET);
    return hub->streams != NULL && hub->by_slot != NULL && hub->area != NULL &&
           hub->in_use != NULL && buffer_pool_init(&hub->pool, memory, settings->buffers, 0) &&
           heap_init(&hub->deadlines, memory, settings->streams_max);
}

struct stream_hub *stream_hub_create(const struct stream_hub_settings *settings,
                                     const struct stream_sink *sink, struct memory *memory) {
    ASSERT(settings->streams_max > 0 && settings->buffers > 0 && settings->endpoints_max > 0);
    struct stream_hub *hub = memory_alloc_zeroed(memory, sizeof(*hub), HENGE_MEMORY_NET);
    if (hub == NULL) {
        return NULL;
    }
    hub->settings = *settings;
    hub->sink = *sink;
    hub->memory = memory;
    list_init(&hub->touched);
    list_init(&hub->to_write);
    list_init(&hub->waiting);
    list_init(&hub->half_open);
    if (!allocate_parts(hub)) {
        stream_hub_destroy(hub);
        return NULL;
    }
    return hub;
}

void stream_hub_destroy(struct stream_hub *hub) {
    struct memory *memory = hub->memory;
    const struct stream_hub_settings settings = hub->settings;
    heap_deinit(&hub->deadlines, memory);
    memory_release(memory, hub->by_slot, slots_count(hub) * sizeof(uint32_t), HENGE_MEMORY_NET);
    buffer_pool_deinit(&hub->pool, memory);
    memory_release(memory, hub->in_use, settings.endpoints_max * sizeof(uint32_t),
                   HENGE_MEMORY_NET);
    memory_release_discardable(memory, hub->area,
                               (size_t)settings.streams_max * 2 * STREAM_BUFFER_BYTES,
                               HENGE_MEMORY_NET);
    memory_release(memory, hub->streams, settings.streams_max * sizeof(struct hub_stream),
                   HENGE_MEMORY_NET);
    memory_release(memory, hub, sizeof(*hub), HENGE_MEMORY_NET);
}

static uint32_t index_of(const struct stream_hub *hub, const struct hub_stream *stream) {
    return (uint32_t)(stream - hub->streams);
}

/* Returns NULL if the stream is not, or no longer, in the hub. */
static struct hub_stream *find(struct stream_hub *hub, uint32_t id) {
    uint32_t slot = stream_id_slot(id);
    if (slot >= slots_count(hub)) {
        return NULL;
    }
    struct hub_stream *stream = &hub->streams[hub->by_slot[slot]];
    return stream->state != HUB_FREE && stream->id == id ? stream : NULL;
}

/* Returns NULL if the hub has no free stream, although the transport had one. */
static struct hub_stream *begin(struct stream_hub *hub, uint32_t id, uint32_t endpoint,
                                const struct henge_address *peer, enum hub_state state) {
    uint32_t slot = stream_id_slot(id);
    ASSERT(endpoint < hub->settings.endpoints_max);
    if (slot >= slots_count(hub) || hub->open_count == hub->settings.streams_max) {
        return NULL;
    }
    const uint32_t index = hub->first_free > 0 ? hub->first_free - 1 : hub->used_count++;
    struct hub_stream *stream = &hub->streams[index];
    ASSERT(stream->state == HUB_FREE);
    hub->first_free = stream->next_free;
    hub->by_slot[slot] = index;
    uint8_t *in = hub->area + (size_t)index * 2 * STREAM_BUFFER_BYTES;
    *stream = (struct hub_stream){.id = id,
                                  .endpoint = endpoint,
                                  .state = state,
                                  .peer = *peer,
                                  .in = in,
                                  .out = in + STREAM_BUFFER_BYTES};
    list_init(&stream->touched);
    list_init(&stream->work);
    list_init(&stream->waiting);
    list_init(&stream->half_open);
    hub->in_use[endpoint]++;
    hub->open_count++;
    hub_touch(hub, stream);
    return stream;
}

void hub_touch(struct stream_hub *hub, struct hub_stream *stream) {
    list_remove(&stream->touched);
    list_insert_last(&hub->touched, &stream->touched);
}

void hub_payload_done(struct stream_hub *hub, struct hub_stream *stream) {
    if (stream->payload != NULL) {
        stream->payload = NULL;
        hub->sink.on_stream_payload_done(hub->sink.context, stream->endpoint,
                                         stream->envelope.channel, stream->payload_token);
    }
}

static void leave_half_open(struct stream_hub *hub, struct hub_stream *stream) {
    if (stream->is_half_open) {
        stream->is_half_open = false;
        hub->half_open_count--;
        list_remove(&stream->half_open);
    }
}

void hub_authenticated(struct stream_hub *hub, struct hub_stream *stream) {
    leave_half_open(hub, stream);
    hub_touch(hub, stream);
}

/* Removes the stream from all lists, and releases its buffer. */
static void retire(struct stream_hub *hub, struct hub_stream *stream) {
    leave_half_open(hub, stream);
    list_remove(&stream->touched);
    list_remove(&stream->work);
    list_remove(&stream->waiting);
    heap_remove(&hub->deadlines, index_of(hub, stream));
    if (stream->refused != NULL) {
        stream_buffer_give(hub, stream->refused);
        stream->refused = NULL;
    }
}

void hub_close(struct stream_hub *hub, struct hub_stream *stream, bool is_good) {
    if (stream->state == HUB_CLOSING) {
        return;
    }
    retire(hub, stream);
    stream->state = HUB_CLOSING;
    stream->is_good = is_good;
    stream_close(hub->settings.transport, stream->id);
}

static void vacate(struct stream_hub *hub, struct hub_stream *stream) {
    retire(hub, stream);
    stream->state = HUB_FREE;
    stream->next_free = hub->first_free;
    hub->first_free = index_of(hub, stream) + 1;
    hub->in_use[stream->endpoint]--;
    hub->open_count--;
}

/* The transport has finished with the stream. */
static void finish(struct stream_hub *hub, struct hub_stream *stream) {
    vacate(hub, stream);
    const struct hub_stream ended = *stream;
    if (ended.payload != NULL) {
        hub->sink.on_stream_payload_done(hub->sink.context, ended.endpoint, ended.envelope.channel,
                                         ended.payload_token);
    }
    hub->sink.on_stream_ended(hub->sink.context, ended.endpoint, ended.id, ended.envelope.channel,
                              ended.request_token, !ended.is_good);
}

static void lend_payload(struct hub_stream *stream, uint8_t channel, const uint8_t *payload,
                         size_t payload_bytes, uint64_t payload_token) {
    ASSERT(payload != NULL);
    stream->has_payload = true;
    stream->payload = payload;
    stream->payload_bytes = payload_bytes;
    stream->payload_token = payload_token;
    stream->envelope.channel = channel;
}

bool stream_request(struct stream_hub *hub, uint32_t endpoint, const struct henge_address *peer,
                    const struct seal_envelope *envelope, const uint8_t *payload,
                    size_t payload_bytes, uint64_t payload_token, uint64_t request_token) {
    uint32_t id = stream_connect(hub->settings.transport, endpoint, peer);
    if (id == TRANSPORT_NO_STREAM) {
        return false;
    }
    struct hub_stream *stream = begin(hub, id, endpoint, peer, HUB_CONNECTING);
    if (stream == NULL) {
        stream_close(hub->settings.transport, id);
        return false;
    }
    stream->envelope = *envelope;
    lend_payload(stream, envelope->channel, payload, payload_bytes, payload_token);
    stream->request_token = request_token;
    return true;
}

bool stream_answer(struct stream_hub *hub, uint32_t id, uint8_t channel, const uint8_t *payload,
                   size_t payload_bytes, uint64_t payload_token) {
    struct hub_stream *stream = find(hub, id);
    if (stream == NULL || !stream->is_server || stream->state != HUB_OPEN || stream->has_payload) {
        return false;
    }
    lend_payload(stream, channel, payload, payload_bytes, payload_token);
    list_insert_last(&hub->to_write, &stream->work); /* written in the next step */
    return true;
}

void stream_abort(struct stream_hub *hub, uint32_t id) {
    struct hub_stream *stream = find(hub, id);
    if (stream != NULL) {
        hub_close(hub, stream, false);
    }
}

bool stream_release(struct stream_hub *hub, uint32_t id) {
    struct hub_stream *stream = find(hub, id);
    ASSERT(stream != NULL && stream->is_server && !stream->is_reading && !stream->is_writing);
    if (stream->frames != 1 || stream->in_bytes > stream->taken_bytes) {
        return false;
    }
    vacate(hub, stream);
    return true;
}

void stream_buffer_give(struct stream_hub *hub, struct buffer *buffer) {
    ASSERT(buffer->pool == &hub->pool);
    buffer_give(buffer);
}

/* Serves the streams that are waiting now. Any that blocks again is queued after the marker, for
 * the next call. */
static void pump_waiting(struct stream_hub *hub) {
    struct list_link mark;
    hub->is_short_of_buffers = false;
    list_insert_last(&hub->waiting, &mark);
    while (hub->waiting.next != &mark) {
        struct hub_stream *stream = LIST_ITEM(hub->waiting.next, struct hub_stream, waiting);
        list_remove(&stream->waiting);
        hub_pump_in(hub, stream);
    }
    list_remove(&mark);
}

void stream_hub_resume(struct stream_hub *hub) {
    pump_waiting(hub);
}

void stream_hub_accepted(struct stream_hub *hub, uint32_t endpoint, uint32_t id,
                         const struct henge_address *peer) {
    if (hub->half_open_count >= half_open_max(hub)) {
        hub_close(hub, LIST_ITEM(hub->half_open.next, struct hub_stream, half_open), false);
    }
    struct hub_stream *stream = begin(hub, id, endpoint, peer, HUB_OPEN);
    if (stream == NULL) {
        stream_close(hub->settings.transport, id);
        return;
    }
    stream->is_server = true;
    stream->is_half_open = true;
    hub->half_open_count++;
    list_insert_last(&hub->half_open, &stream->half_open);
    hub_pump_in(hub, stream);
}

void stream_hub_connected(struct stream_hub *hub, uint32_t id, int error) {
    struct hub_stream *stream = find(hub, id);
    if (stream == NULL) {
        return;
    }
    if (error != 0) {
        finish(hub, stream);
        return;
    }
    stream->state = HUB_OPEN;
    hub_touch(hub, stream);
    hub_pump_in(hub, stream);
    hub_pump_out(hub, stream);
}

void stream_hub_read(struct stream_hub *hub, uint32_t id, int32_t bytes) {
    struct hub_stream *stream = find(hub, id);
    if (stream == NULL || stream->state != HUB_OPEN) {
        return;
    }
    stream->is_reading = false;
    if (bytes <= 0) {
        /* A request succeeds if the server closes the stream after a reply that ends on a frame
         * boundary. */
        hub_close(hub, stream,
                  bytes == 0 && !stream->is_server && stream->frames > 0 && stream->in_bytes == 0);
        return;
    }
    stream->in_bytes += (uint32_t)bytes;
    ASSERT(stream->in_bytes <= STREAM_BUFFER_BYTES);
    hub_pump_in(hub, stream);
}

void stream_hub_written(struct stream_hub *hub, uint32_t id, int32_t bytes) {
    struct hub_stream *stream = find(hub, id);
    if (stream != NULL && bytes > 0 && hub->sink.on_bytes_sent != NULL) {
        hub->sink.on_bytes_sent(hub->sink.context, stream->endpoint, (uint32_t)bytes);
    }
    if (stream == NULL || stream->state != HUB_OPEN) {
        return;
    }
    stream->is_writing = false;
    if (bytes <= 0) {
        /* A server may reply and close before it has read everything, so the reply is still
         * read. */
        stream->cannot_write = true;
        if (stream->is_server) {
            hub_close(hub, stream, false);
        }
        return;
    }
    stream->out_start += (uint32_t)bytes;
    hub_touch(hub, stream);
    hub_pump_out(hub, stream);
}

void stream_hub_closed(struct stream_hub *hub, uint32_t id) {
    struct hub_stream *stream = find(hub, id);
    if (stream != NULL) {
        finish(hub, stream);
    }
}

static uint64_t time_allowed_ns(const struct hub_stream *stream) {
    if (stream->state == HUB_CONNECTING) {
        return STREAM_CONNECT_MS * NS_PER_MS;
    }
    return (stream->is_half_open ? STREAM_FIRST_FRAME_MS : STREAM_IDLE_MS) * NS_PER_MS;
}

/* Releases memory after a load spike, in the first sufficiently late step that finds the hub
 * idle. */
static void trim(struct stream_hub *hub, uint64_t now_ns) {
    (void)buffer_pool_trim(&hub->pool, now_ns);
    if (hub->open_count > 0) {
        hub->area_until_ns = now_ns + BUFFERS_TRIM_NS;
    } else if (hub->area_until_ns != 0 && now_ns >= hub->area_until_ns) {
        hub->area_until_ns = 0;
        memory_discard(hub->memory, hub->area,
                       (size_t)hub->settings.streams_max * 2 * STREAM_BUFFER_BYTES);
    }
}

void stream_hub_step(struct stream_hub *hub, uint64_t now_ns) {
    trim(hub, now_ns);
    while (!list_is_empty(&hub->to_write)) {
        struct hub_stream *stream = LIST_ITEM(hub->to_write.next, struct hub_stream, work);
        list_remove(&stream->work);
        hub_touch(hub, stream);
        hub_pump_out(hub, stream);
    }
    while (!list_is_empty(&hub->touched)) {
        struct hub_stream *stream = LIST_ITEM(hub->touched.next, struct hub_stream, touched);
        list_remove(&stream->touched);
        heap_set(&hub->deadlines, index_of(hub, stream), now_ns + time_allowed_ns(stream));
    }
    while (heap_deadline(&hub->deadlines) <= now_ns) {
        struct hub_stream *stream = &hub->streams[heap_top(&hub->deadlines)];
        /* The kernel must not keep retransmitting over a link that may be congested. A half-open
         * stream has sent nothing, and a late messenger relies on its orderly close. */
        if (!stream->is_half_open) {
            stream_reset_on_close(hub->settings.transport, stream->id);
        }
        hub_close(hub, stream, false);
    }
    if (hub->is_short_of_buffers && hub->pool.free_count > 0) {
        pump_waiting(hub);
    }
}

uint64_t stream_hub_deadline(const struct stream_hub *hub) {
    bool is_due = !list_is_empty(&hub->touched) || !list_is_empty(&hub->to_write) ||
                  (hub->is_short_of_buffers && hub->pool.free_count > 0);
    return is_due ? 0 : heap_deadline(&hub->deadlines);
}

uint32_t stream_hub_count(const struct stream_hub *hub) {
    return hub->open_count;
}

bool stream_hub_is_short(const struct stream_hub *hub) {
    return hub->is_short_of_buffers;
}

bool stream_hub_is_using(const struct stream_hub *hub, uint32_t endpoint) {
    return hub->in_use[endpoint] > 0;
}
