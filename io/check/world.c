/* io/check/world.c - see world.h. */
#include "io/check/world.h"
#include <dirent.h>
#include <stdlib.h>
#include <string.h>

struct transport_settings world_settings(enum henge_transport kind) {
    return (struct transport_settings){.kind = kind,
                                       .endpoints_max = 8,
                                       .streams_max = 32,
                                       .receive_buffers = 64,
                                       .sends_max = 64};
}

uint8_t world_pattern(uint64_t place) {
    return (uint8_t)(place % 251);
}

/* The byte at offset `place` in a datagram, after its tag. */
static uint8_t datagram_pattern(uint32_t tag, uint32_t place) {
    return (uint8_t)(tag * 31 + place * 7);
}

void world_report_failure(struct world *world, const char *problem) {
    if (!world->is_polling) {
        world->fail(world->fail_context, problem);
    } else if (world->problem == NULL) {
        world->problem = problem;
    }
}

static void check_datagram(struct world *world, const struct buffer *buffer, uint32_t tag) {
    uint32_t wrong = 0;
    for (uint32_t i = sizeof(tag); i < buffer->packet_bytes; i++) {
        wrong += buffer->packet[i] != datagram_pattern(tag, i);
    }
    WORLD_EXPECT(world, wrong == 0);
}

static void on_datagram(void *context, struct buffer *buffer) {
    struct world *world = context;
    WORLD_EXPECT(world, world->is_polling);
    WORLD_EXPECT(world, buffer->packet_bytes <= PACKET_BYTES_MAX);
    WORLD_EXPECT(world, buffer->received_ns > 0 && buffer->received_ns <= clock_monotonic_ns());
    if (world->arrivals_count == WORLD_ARRIVALS_MAX) {
        world_report_failure(world, "more datagrams were received than were sent");
        transport_recycle(world->transport, buffer);
        return;
    }
    struct arrival *arrival = &world->arrivals[world->arrivals_count++];
    *arrival = (struct arrival){
        .endpoint = buffer->endpoint, .bytes = buffer->packet_bytes, .peer = buffer->peer};
    if (buffer->packet_bytes >= sizeof(arrival->tag)) {
        memcpy(&arrival->tag, buffer->packet, sizeof(arrival->tag));
        check_datagram(world, buffer, arrival->tag);
    }
    if (world->holds) {
        buffer->next = world->held;
        world->held = buffer;
        world->held_count++;
    } else {
        transport_recycle(world->transport, buffer);
    }
}

static void on_sent(void *context, struct buffer *buffer, int error) {
    struct world *world = context;
    WORLD_EXPECT(world, world->is_polling);
    WORLD_EXPECT(world, buffer->pool == &world->pool);
    world->sends_done++;
    if (error != 0) {
        world->sends_failed++;
        world->last_send_error = error;
    }
    buffer_give(buffer); /* asserts if a double completion overfills the pool */
}

/* A failed expectation may return, so even a wrong ID must stay within the array. */
static struct world_stream *stream_in_slot(struct world *world, uint32_t id) {
    return &world->streams[stream_id_slot(id) % WORLD_STREAMS_MAX];
}

static void begin(struct world *world, uint32_t endpoint, uint32_t id, bool is_accepted) {
    WORLD_EXPECT(world, id != TRANSPORT_NO_STREAM);
    struct world_stream *stream = stream_in_slot(world, id);
    WORLD_EXPECT(world, stream->id != id);
    *stream = (struct world_stream){.id = id, .endpoint = endpoint, .is_accepted = is_accepted};
}

void world_read(struct world *world, struct world_stream *stream) {
    stream_read(world->transport, stream->id, stream->in, sizeof(stream->in));
}

static void write_on(struct world *world, struct world_stream *stream) {
    if (stream->is_write_in_flight || stream->written >= stream->to_write) {
        return;
    }
    const uint64_t left = stream->to_write - stream->written;
    const uint32_t bytes = left < sizeof(stream->out) ? (uint32_t)left : sizeof(stream->out);
    for (uint32_t i = 0; i < bytes; i++) {
        stream->out[i] = world_pattern(stream->written + i);
    }
    stream->is_write_in_flight = true;
    stream_write(world->transport, stream->id, stream->out, bytes);
}

void world_write(struct world *world, struct world_stream *stream, uint64_t bytes) {
    stream->to_write += bytes;
    write_on(world, stream);
}

static void opened(struct world *world, struct world_stream *stream) {
    stream->is_open = true;
    if (world->reads_streams) {
        world_read(world, stream);
    }
    world_write(world, stream, world->writes_bytes);
}

static void on_accepted(void *context, uint32_t endpoint, uint32_t id,
                        const struct henge_address *peer) {
    struct world *world = context;
    WORLD_EXPECT(world, world->is_polling);
    begin(world, endpoint, id, true);
    world->accepted_count++;
    world_stream(world, id)->peer = *peer;
    opened(world, world_stream(world, id));
}

static void on_connected(void *context, uint32_t id, int error) {
    struct world *world = context;
    WORLD_EXPECT(world, world->is_polling);
    struct world_stream *stream = world_stream(world, id);
    WORLD_EXPECT(world, !stream->is_accepted && !stream->is_connect_over && stream->closed == 0);
    stream->is_connect_over = true;
    stream->connect_error = error;
    if (error == 0) {
        opened(world, stream);
    }
}

static void on_read(void *context, uint32_t id, int32_t bytes) {
    struct world *world = context;
    WORLD_EXPECT(world, world->is_polling);
    struct world_stream *stream = world_stream(world, id);
    WORLD_EXPECT(world, stream->is_open && !stream->has_ended);
    WORLD_EXPECT(world, bytes <= WORLD_CHUNK_BYTES);
    if (bytes <= 0) {
        stream->has_ended = true;
        stream->read_error = bytes;
        return;
    }
    uint32_t wrong = 0;
    for (uint32_t i = 0; i < (uint32_t)bytes; i++) {
        wrong += stream->in[i] != world_pattern(stream->read + i);
    }
    WORLD_EXPECT(world, wrong == 0);
    stream->read += (uint32_t)bytes;
    if (world->reads_streams) {
        world_read(world, stream);
    }
}

static void on_written(void *context, uint32_t id, int32_t bytes) {
    struct world *world = context;
    WORLD_EXPECT(world, world->is_polling);
    struct world_stream *stream = world_stream(world, id);
    WORLD_EXPECT(world, stream->is_open && stream->is_write_in_flight && bytes != 0);
    stream->is_write_in_flight = false;
    if (bytes < 0) {
        stream->write_error = bytes;
        return;
    }
    stream->written += (uint32_t)bytes;
    write_on(world, stream);
}

static void on_closed(void *context, uint32_t id) {
    struct world *world = context;
    WORLD_EXPECT(world, world->is_polling);
    struct world_stream *stream = world_stream(world, id);
    WORLD_EXPECT(world, stream->closed == 0);
    WORLD_EXPECT(world, !stream->is_connect_over || stream->connect_error == 0);
    stream->closed++;
    stream->is_open = false;
    world->closed_count++;
    /* The transport must no longer use this buffer. A sanitizer would not catch a late write to it,
     * so fill it with a pattern that tests can check. */
    memset(stream->in, 0xee, sizeof(stream->in));
}

static void on_endpoint_closed(void *context, uint32_t endpoint) {
    struct world *world = context;
    WORLD_EXPECT(world, world->is_polling);
    world->endpoints_closed[endpoint]++;
    for (uint32_t i = 0; i < WORLD_STREAMS_MAX; i++) {
        const struct world_stream *stream = &world->streams[i];
        WORLD_EXPECT(world, !stream->is_open || stream->endpoint != endpoint);
    }
}

static void on_refused(void *context, uint32_t endpoint, const struct henge_address *peer) {
    struct world *world = context;
    WORLD_EXPECT(world, world->is_polling);
    world->refusals++;
    world->last_refused = *peer;
    world->last_refused_endpoint = endpoint;
}

struct world *world_open(const struct transport_settings *settings, world_fail fail,
                         void *fail_context) {
    const struct transport_sink sink = {.on_datagram = on_datagram,
                                        .on_sent = on_sent,
                                        .on_refused = on_refused,
                                        .on_accepted = on_accepted,
                                        .on_connected = on_connected,
                                        .on_read = on_read,
                                        .on_written = on_written,
                                        .on_closed = on_closed,
                                        .on_endpoint_closed = on_endpoint_closed};
    char reason[256] = "";
    struct world *world = calloc(1, sizeof(*world));
    if (world == NULL) {
        fail(fail_context, "out of memory");
        return NULL;
    }
    world->fail = fail;
    world->fail_context = fail_context;
    memory_init(&world->memory, NULL);
    if (transport_create(settings, &world->memory, &world->transport, reason, sizeof(reason)) !=
        HENGE_OK) {
        free(world);
        fail(fail_context, reason);
        return NULL;
    }
    struct transport_sink own = sink;
    own.context = world;
    WORLD_EXPECT(world, transport_adopt(world->transport, &own) == HENGE_OK);
    WORLD_EXPECT(world, buffer_pool_init(&world->pool, &world->memory, WORLD_SEND_BUFFERS, 0));
    return world;
}

void world_destroy(struct world *world) {
    const world_fail fail = world->fail;
    void *const fail_context = world->fail_context;
    uint64_t held_bytes = 0;
    transport_destroy(world->transport);
    buffer_pool_deinit(&world->pool, &world->memory);
    for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        held_bytes += atomic_load(&world->memory.held_bytes[tag]);
    }
    free(world);
    if (held_bytes > 0) {
        fail(fail_context, "the transport leaked memory");
    }
}

uint32_t world_poll(struct world *world, uint64_t timeout_ns) {
    world->is_polling = true;
    const uint32_t delivered = transport_poll(world->transport, clock_monotonic_ns(), timeout_ns);
    world->is_polling = false;
    if (world->problem != NULL) {
        world_report_failure(world, world->problem);
    }
    return delivered;
}

void world_settle(struct world *world) {
    const uint64_t deadline_ns = clock_monotonic_ns() + WORLD_DEADLINE_S * NS_PER_S;
    for (int quiet = 0; quiet < 5 && clock_monotonic_ns() < deadline_ns;) {
        quiet = world_poll(world, 20 * NS_PER_MS) == 0 ? quiet + 1 : 0;
    }
}

struct henge_address world_address(const char *text) {
    struct henge_address address = {0};
    (void)!henge_address_parse(text, &address); /* on failure, endpoint_open fails too */
    return address;
}

uint32_t world_endpoint(struct world *world, const char *text, struct henge_address *bound_out) {
    const struct henge_address address = world_address(text);
    uint32_t endpoint = 0;
    char reason[256] = "";
    if (endpoint_open(world->transport, &address, 0, &endpoint, bound_out, reason,
                      sizeof(reason)) != HENGE_OK) {
        world->fail(world->fail_context, reason);
        return 0;
    }
    WORLD_EXPECT(world, endpoint < world->transport->settings.endpoints_max);
    WORLD_EXPECT(world, bound_out->port != 0);
    endpoint_attach(world->transport, endpoint);
    return endpoint;
}

bool world_send(struct world *world, uint32_t from, const struct henge_address *to, uint32_t bytes,
                uint32_t tag) {
    struct buffer *buffer = buffer_take(&world->pool);
    if (buffer == NULL) {
        world_report_failure(world, "the buffers of sent datagrams were not released");
        return false;
    }
    buffer->endpoint = from;
    buffer->peer = *to;
    buffer->packet_bytes = bytes;
    for (uint32_t i = 0; i < bytes; i++) {
        buffer->packet[i] = datagram_pattern(tag, i);
    }
    if (bytes >= sizeof(tag)) {
        memcpy(buffer->packet, &tag, sizeof(tag));
    }
    if (!transport_send(world->transport, buffer)) {
        buffer_give(buffer);
        return false;
    }
    return true;
}

uint32_t world_arrivals_of(const struct world *world, uint32_t endpoint) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < world->arrivals_count; i++) {
        count += world->arrivals[i].endpoint == endpoint;
    }
    return count;
}

void world_recycle_held(struct world *world) {
    while (world->held != NULL) {
        struct buffer *buffer = world->held;
        world->held = buffer->next;
        transport_recycle(world->transport, buffer);
    }
    world->held_count = 0;
}

struct world_stream *world_stream(struct world *world, uint32_t id) {
    struct world_stream *stream = stream_in_slot(world, id);
    WORLD_EXPECT(world, stream->id == id);
    return stream;
}

struct world_stream *world_accepted(struct world *world, uint32_t endpoint, uint32_t nth) {
    for (uint32_t i = 0; i < WORLD_STREAMS_MAX; i++) {
        struct world_stream *stream = &world->streams[i];
        if (stream->id != 0 && stream->is_accepted && stream->endpoint == endpoint && nth-- == 0) {
            return stream;
        }
    }
    return NULL;
}

uint32_t world_connect(struct world *world, uint32_t endpoint, const struct henge_address *peer) {
    const uint32_t id = stream_connect(world->transport, endpoint, peer);
    if (id != TRANSPORT_NO_STREAM) {
        begin(world, endpoint, id, false);
        world_stream(world, id)->peer = *peer;
    }
    return id;
}

struct world_stream *world_attach(struct world *world, uint32_t endpoint,
                                  const struct henge_address *peer, int descriptor) {
    const uint32_t id = stream_attach(world->transport, endpoint, peer, descriptor);
    if (id == TRANSPORT_NO_STREAM) {
        return NULL;
    }
    begin(world, endpoint, id, true);
    struct world_stream *stream = world_stream(world, id);
    stream->peer = *peer;
    opened(world, stream);
    return stream;
}

uint32_t open_descriptors(void) {
    DIR *directory = opendir("/proc/self/fd");
    uint32_t count = 0;
    while (directory != NULL && readdir(directory) != NULL) {
        count++;
    }
    if (directory != NULL) {
        (void)closedir(directory);
    }
    return count;
}
