/* The input as the frames on a stream. Its first two bytes say in which pieces they arrive, and
 * whether they are a request or an answer. A packet of the right format counts as authentic, and
 * its payload says what the consumer does. Each must be the next frame of the input, and the stream
 * must end. */
#include "io/stream/stream.h"
#include "tests/fuzz/connection.h"
#include "tests/fuzz/fuzz.h"

enum { BUFFERS = 2 };
enum deed { KEEP = 1, NO_ROOM, ANSWER, ABORT, REFUSE };

static const uint8_t records[] = {2, 0, 'h', 'i', 0, 0};
static struct stream_hub *hub;
static struct bytes_reader frames;
static struct buffer *kept[BUFFERS];
static size_t kept_count, lent;
static bool has_room;

typeof(seal_open) __wrap_seal_open;
bool __wrap_seal_open(const struct seal_keyring *keyring, uint8_t *packet, size_t bytes,
                      struct seal_opened *opened) {
    ASSERT(bytes >= SEAL_OVERHEAD_BYTES && bytes <= PACKET_BYTES_MAX);
    *opened = (struct seal_opened){
        .envelope = {.channel = packet[2], .run = packet[3], .receiver = packet[4]},
        .payload_bytes = bytes - SEAL_OVERHEAD_BYTES};
    return packet[0] == 1;
}

static uint8_t deed_of(const struct buffer *buffer) {
    return buffer->packet[SEAL_HEADER_BYTES];
}

static bool admits(void *context, const struct buffer *buffer, const struct seal_opened *opened) {
    return deed_of(buffer) != REFUSE;
}

static bool on_frame(void *context, struct buffer *buffer) {
    const uint8_t deed = deed_of(buffer);
    if (deed == NO_ROOM && (has_room = !has_room)) {
        return false;
    }
    const uint16_t bytes = bytes_get_u16(&frames);
    const uint8_t *packet = bytes_get(&frames, bytes);
    ASSERT(!frames.failed && buffer->packet_bytes == bytes &&
           memcmp(buffer->packet, packet, bytes) == 0);
    if (deed == ANSWER) {
        lent++;
        lent -= !stream_answer(hub, buffer->stream, 1, records, sizeof(records), 1);
    } else if (deed == ABORT) {
        stream_abort(hub, buffer->stream);
    }
    if (deed == KEEP) {
        kept[kept_count++] = buffer;
    } else {
        stream_buffer_give(hub, buffer);
    }
    return true;
}

static void on_forged(void *context, uint32_t endpoint, const struct henge_address *peer,
                      enum seal_refusal refusal) {
}

static void on_done(void *context, uint32_t endpoint, uint8_t channel, uint64_t token) {
    ASSERT(lent-- > 0);
}

static void on_ended(void *context, uint32_t endpoint, uint32_t stream, uint8_t channel,
                     uint64_t token, bool failed) {
}

static struct seal_sender *sender_of(void *sender) {
    return sender;
}

/* From the transport to the hub. */

static void on_accepted(void *context, uint32_t endpoint, uint32_t stream,
                        const struct henge_address *peer) {
    stream_hub_accepted(hub, endpoint, stream, peer);
}

static void on_connected(void *context, uint32_t stream, int error) {
    stream_hub_connected(hub, stream, error);
}

static void on_read(void *context, uint32_t stream, int32_t bytes) {
    stream_hub_read(hub, stream, bytes);
}

static void on_written(void *context, uint32_t stream, int32_t bytes) {
    stream_hub_written(hub, stream, bytes);
}

static void on_closed(void *context, uint32_t stream) {
    stream_hub_closed(hub, stream);
}

static void run(struct transport *transport, size_t size) {
    uint64_t now_ns = NS_PER_S;
    for (size_t turn = 0; connection_is_open() || stream_hub_is_using(hub, 0) || kept_count > 0;
         turn++) {
        ASSERT(turn < 1000 + 8 * size);
        now_ns += turn < 100 + 4 * size ? NS_PER_US : NS_PER_S; /* at last the deadlines pass */
        (void)transport_poll(transport, now_ns, 0);
        stream_hub_step(hub, now_ns);
        while (turn % 3 == 0 && kept_count > 0) {
            stream_buffer_give(hub, kept[--kept_count]);
        }
        stream_hub_resume(hub);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct henge_address peer = {.family = 4, .bytes = {127, 0, 0, 1}, .port = 1};
    struct seal_sender sender = {0};
    struct seal_keyring keyring;
    struct memory memory;
    if (size < 2) {
        return 0;
    }
    const struct connection_plan plan = {.bytes = data + 2,
                                         .count = size - 2,
                                         .piece_bytes = 1u + data[0] * data[0],
                                         .is_incoming = data[1] % 2 == 0,
                                         .has_datagrams = true};
    const struct transport_sink to_hub = {.on_accepted = on_accepted,
                                          .on_connected = on_connected,
                                          .on_read = on_read,
                                          .on_written = on_written,
                                          .on_closed = on_closed};
    const struct stream_sink sink = {.context = &sender,
                                     .admits = admits,
                                     .on_frame = on_frame,
                                     .on_forged = on_forged,
                                     .on_stream_payload_done = on_done,
                                     .on_stream_ended = on_ended,
                                     .sender_of = sender_of};
    memory_init(&memory, NULL);
    ASSERT(seal_keyring_init(&keyring, NULL, "") == HENGE_OK);
    const struct stream_hub_settings settings = {.transport =
                                                     connection_begin(&plan, &to_hub, &memory),
                                                 .keyring = &keyring,
                                                 .streams_max = 2,
                                                 .buffers = BUFFERS,
                                                 .endpoints_max = 1};
    hub = stream_hub_create(&settings, &sink, &memory);
    frames = bytes_reader_of(plan.bytes, plan.count);
    has_room = false;
    if (!plan.is_incoming) {
        const struct seal_envelope envelope = {.channel = 1, .run = data[1] / 2};
        lent++;
        ASSERT(stream_request(hub, 0, &peer, &envelope, records, sizeof(records), 1, 1));
    }
    run(settings.transport, size);
    ASSERT(lent == 0);
    stream_hub_destroy(hub);
    transport_destroy(settings.transport);
    return 0;
}
