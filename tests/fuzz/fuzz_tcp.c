/* The input as a connection to a node with `transport = tcp`: a greeting, then framed datagrams.
 * Its first byte says in which pieces it arrives. The receiver holds its buffers for a while. Each
 * datagram must be the next frame of the input, and the connection must come to its end. */
#include "tests/fuzz/connection.h"
#include "tests/fuzz/fuzz.h"

static struct transport *transport;
static struct bytes_reader frames;
static struct buffer *held[2];
static size_t held_count;

static void on_datagram(void *context, struct buffer *buffer) {
    const uint16_t bytes = bytes_get_u16(&frames);
    const uint8_t *packet = bytes_get(&frames, bytes);
    ASSERT(!frames.failed && buffer->packet_bytes == bytes &&
           memcmp(buffer->packet, packet, bytes) == 0);
    transport_trust(transport, buffer);
    held[held_count++] = buffer;
}

static void on_accepted(void *context, uint32_t endpoint, uint32_t stream,
                        const struct henge_address *peer) {
    stream_close(transport, stream);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    enum { GREETING_BYTES = 10 };
    static const struct transport_sink sink = {.on_datagram = on_datagram,
                                               .on_accepted = on_accepted};
    struct memory memory;
    if (size == 0) {
        return 0;
    }
    const struct connection_plan plan = {.bytes = data + 1,
                                         .count = size - 1,
                                         .piece_bytes = 1u + data[0] * data[0],
                                         .is_incoming = true};
    frames = bytes_reader_of(plan.bytes, plan.count);
    (void)bytes_get(&frames, GREETING_BYTES);
    memory_init(&memory, NULL);
    transport = connection_begin(&plan, &sink, &memory);
    for (size_t turn = 0; connection_is_open() || held_count > 0; turn++) {
        ASSERT(turn < 100 + 8 * size);
        (void)transport_poll(transport, turn, 0);
        while (turn % 3 == 0 && held_count > 0) {
            transport_recycle(transport, held[--held_count]);
        }
    }
    transport_destroy(transport);
    return 0;
}
