/* tests/unit/membership/test_detector_wire.c - the detector's messages: encoding and decoding,
 * truncation, and the layout in docs/internals/protocol.md. */
#include "base/random.h"
#include "membership/rules/limits.h"
#include "membership/wire/probe_wire.h"
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

static struct probe_message random_message(struct random *random, uint8_t type) {
    struct probe_message message;
    memset(&message, 0, sizeof(message));
    message.header = (struct message_header){.type = type,
                                             .source_name_hash = random_u64(random),
                                             .source_generation = random_u64(random)};
    message.sequence = (uint32_t)random_u64(random);
    if (type != MESSAGE_NACK) {
        message.name_hash = random_u64(random);
        message.generation = random_u64(random);
    }
    if (type != MESSAGE_NACK && type != MESSAGE_NOT_ME) {
        message.held.flags = (uint8_t)random_below(random, 4);
        message.held.version =
            message.held.flags != 0 ? (uint32_t)random_below(random, VERSION_MAX + 1) : 0;
    }
    if (type == MESSAGE_PING || type == MESSAGE_ACK) {
        message.vitals.version = (uint32_t)random_below(random, VERSION_MAX + 1);
        message.vitals.fingerprint_age_ms = (uint32_t)random_u64(random);
        message.vitals.fingerprint = random_u64(random);
    }
    if (type == MESSAGE_PING_REQ) {
        message.remaining_us = (uint32_t)random_u64(random);
    }
    return message;
}

static const uint8_t types[] = {MESSAGE_PING, MESSAGE_ACK, MESSAGE_PING_REQ, MESSAGE_NACK,
                                MESSAGE_NOT_ME};
static const size_t sizes[] = {59, 59, 47, 22, 38};

static size_t encode(uint8_t *bytes, size_t room, const struct probe_message *message) {
    struct bytes_writer writer = bytes_writer_of(bytes, room);
    probe_wire_put(&writer, message);
    return writer.failed ? 0 : bytes_written(&writer);
}

/* A decoded message encodes to the same bytes, so nothing is lost or moved. */
Test(probe_wire, round_trip_truncation_and_trailing_bytes) {
    struct random random = random_of_seed(11);
    for (int round = 0; round < 2000; round++) {
        size_t which = (size_t)round % 5;
        struct probe_message message = random_message(&random, types[which]), decoded;
        uint8_t bytes[PROBE_WIRE_BYTES_MAX + 8] = {0}, again[PROBE_WIRE_BYTES_MAX + 8] = {0};
        size_t size = encode(bytes, sizeof(bytes), &message);
        cr_assert_eq(size, sizes[which]);
        cr_assert_eq(encode(again, size - 1, &message), 0, "no room");
        struct bytes_reader reader = bytes_reader_of(bytes, size + 8);
        cr_assert_eq(probe_wire_get(&reader, &decoded), PROBE_WIRE_OK);
        cr_assert_eq(bytes_left(&reader), 8, "trailing bytes are skipped");
        memset(again, 0, sizeof(again));
        cr_assert_eq(encode(again, sizeof(again), &decoded), size);
        cr_assert_arr_eq(bytes, again, size);
        for (size_t cut = 0; cut < size; cut++) {
            uint8_t *exact = malloc(cut > 0 ? cut : 1);
            memcpy(exact, bytes, cut);
            reader = bytes_reader_of(exact, cut);
            cr_assert_eq(probe_wire_get(&reader, &decoded), PROBE_WIRE_MALFORMED);
            free(exact);
        }
    }
}

/* Compares a PING with the layout in docs/internals/protocol.md, so that a change of either is
 * noticed. */
Test(probe_wire, a_ping_has_the_documented_bytes) {
    struct probe_message message = {
        .header = {MESSAGE_PING, 0x1112131415161718, 0x2122232425262728},
        .sequence = 0x31323334,
        .name_hash = 0x4142434445464748,
        .generation = 0x5152535455565758,
        .held = {HELD_DEAD, 0x61626364},
        .vitals = {.version = 0x71727374,
                   .fingerprint = 0x8182838485868788,
                   .fingerprint_age_ms = 0x91929394}};
    static const uint8_t expected[] = {
        32,   0,    0x18, 0x17, 0x16, 0x15, 0x14, 0x13, 0x12, 0x11, 0x28, 0x27, 0x26, 0x25, 0x24,
        0x23, 0x22, 0x21, 0x34, 0x33, 0x32, 0x31, 0x48, 0x47, 0x46, 0x45, 0x44, 0x43, 0x42, 0x41,
        0x58, 0x57, 0x56, 0x55, 0x54, 0x53, 0x52, 0x51, 10,   0x64, 0x63, 0x62, 0x61, 0x74, 0x73,
        0x72, 0x71, 0x88, 0x87, 0x86, 0x85, 0x84, 0x83, 0x82, 0x81, 0x94, 0x93, 0x92, 0x91};
    uint8_t bytes[PROBE_WIRE_BYTES_MAX];
    cr_assert_eq(encode(bytes, sizeof(bytes), &message), sizeof(expected));
    cr_assert_arr_eq(bytes, expected, sizeof(expected));
}

static struct probe_message decode(const uint8_t *bytes, size_t size) {
    struct probe_message message = {0};
    struct bytes_reader reader = bytes_reader_of(bytes, size);
    cr_assert_eq(probe_wire_get(&reader, &message), PROBE_WIRE_OK);
    cr_assert_eq(bytes_left(&reader), 0);
    return message;
}

Test(probe_wire, a_short_ack_says_as_much_as_the_long_one) {
    struct random random = random_of_seed(13);
    for (int round = 0; round < 200; round++) {
        struct probe_message ack = random_message(&random, MESSAGE_ACK);
        uint8_t bytes[PROBE_WIRE_BYTES_MAX];
        ack.name_hash = ack.header.source_name_hash;
        ack.generation = ack.header.source_generation;
        ack.was_paused = round % 2 == 0;
        ack.checksums = (uint8_t)round;
        const size_t size = encode(bytes, sizeof(bytes), &ack);
        cr_assert_eq(size, ack.held.flags != 0 ? 43 : 39);
        struct probe_message read;
        for (size_t cut = 0; cut < size; cut++) {
            struct bytes_reader reader = bytes_reader_of(bytes, cut);
            cr_assert_eq(probe_wire_get(&reader, &read), PROBE_WIRE_MALFORMED);
        }
        read = decode(bytes, size);
        /* Forwarding makes both of them long. */
        uint8_t expected[PROBE_WIRE_BYTES_MAX];
        ack.header.source_name_hash++;
        read.header.source_name_hash++;
        cr_assert_eq(encode(expected, sizeof(expected), &ack), 59);
        cr_assert_eq(encode(bytes, sizeof(bytes), &read), 59);
        cr_assert_arr_eq(bytes, expected, 59);
    }
}

Test(probe_wire, a_forwarded_ack_names_its_target) {
    struct random random = random_of_seed(14);
    struct probe_message ack = random_message(&random, MESSAGE_ACK);
    uint8_t bytes[PROBE_WIRE_BYTES_MAX];
    cr_assert_eq(decode(bytes, encode(bytes, sizeof(bytes), &ack)).name_hash, ack.name_hash);
}

Test(probe_wire, versions_beyond_the_limit_and_unknown_types_are_refused) {
    struct random random = random_of_seed(12);
    struct probe_message message = random_message(&random, MESSAGE_PING), decoded;
    uint8_t bytes[PROBE_WIRE_BYTES_MAX];
    message.vitals.version = VERSION_MAX + 1;
    size_t size = encode(bytes, sizeof(bytes), &message);
    struct bytes_reader reader = bytes_reader_of(bytes, size);
    cr_assert_eq(probe_wire_get(&reader, &decoded), PROBE_WIRE_MALFORMED);
    message.vitals.version = VERSION_MAX;
    message.held = (struct held){0x80 | HELD_SUSPECT, VERSION_MAX};
    size = encode(bytes, sizeof(bytes), &message);
    reader = bytes_reader_of(bytes, size);
    cr_assert_eq(probe_wire_get(&reader, &decoded), PROBE_WIRE_OK);
    cr_assert_eq(decoded.held.flags, HELD_SUSPECT, "unknown bits are skipped");
    bytes[0] = MESSAGE_GOSSIP;
    reader = bytes_reader_of(bytes, size);
    cr_assert_eq(probe_wire_get(&reader, &decoded), PROBE_WIRE_UNKNOWN);
}
