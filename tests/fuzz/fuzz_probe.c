/* The input as a message of the detector channel. What is accepted survives a round trip. */
#include "membership/wire/probe_wire.h"
#include "tests/fuzz/fuzz.h"

static size_t written(const struct probe_message *message, uint8_t out[PROBE_WIRE_BYTES_MAX]) {
    struct bytes_writer writer = bytes_writer_of(out, PROBE_WIRE_BYTES_MAX);
    probe_wire_put(&writer, message);
    ASSERT(!writer.failed);
    return bytes_written(&writer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct bytes_reader reader = bytes_reader_of(data, size);
    struct probe_message message;
    uint8_t first[PROBE_WIRE_BYTES_MAX], second[PROBE_WIRE_BYTES_MAX];
    if (probe_wire_get(&reader, &message) == PROBE_WIRE_OK) {
        const size_t bytes = written(&message, first);
        reader = bytes_reader_of(first, bytes);
        ASSERT(bytes <= size && probe_wire_get(&reader, &message) == PROBE_WIRE_OK);
        ASSERT(written(&message, second) == bytes && memcmp(first, second, bytes) == 0);
    }
    return 0;
}
