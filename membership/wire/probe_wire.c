/* membership/wire/probe_wire.c - see probe_wire.h. */
#include "membership/wire/probe_wire.h"

#include "base/assert.h"
#include "base/hash.h"
#include "membership/rules/limits.h"

enum { CHECKSUMS_OFFSET = 1 };

uint8_t probe_wire_checksums(uint64_t ring, uint64_t settings, uint32_t sequence) {
    if (ring == 0) {
        return 0;
    }
    return (uint8_t)((1 + hash64_pair(ring, sequence) % CHECKSUM_RING) |
                     (hash64_pair(settings, sequence) & CHECKSUM_SETTINGS));
}

static uint32_t version_get(struct bytes_reader *reader) {
    uint32_t version = bytes_get_u32(reader);
    reader->failed |= version > VERSION_MAX;
    return version;
}

enum probe_wire_result probe_wire_get(struct bytes_reader *reader,
                                      struct probe_message *message_out) {
    const uint8_t *start = reader->at;
    if (!message_header_get(reader, &message_out->header)) {
        return PROBE_WIRE_MALFORMED;
    }
    const uint8_t type = message_out->header.type;
    if (type < MESSAGE_PING || type > MESSAGE_NOT_ME) {
        return PROBE_WIRE_UNKNOWN;
    }
    message_out->sequence = bytes_get_u32(reader);
    if (type != MESSAGE_NACK) {
        message_out->name_hash = bytes_get_u64(reader);
        message_out->generation = bytes_get_u64(reader);
    }
    if (type <= MESSAGE_PING_REQ) {
        const uint8_t flags = bytes_get_u8(reader);
        message_out->held.flags = flags & HELD_BITS;
        message_out->was_paused = type == MESSAGE_ACK && (flags & WAS_PAUSED) != 0;
        message_out->held.version = version_get(reader);
        message_out->held.version = message_out->held.flags != 0 ? message_out->held.version : 0;
    }
    if (type <= MESSAGE_ACK) {
        message_out->checksums = start[CHECKSUMS_OFFSET];
        message_out->vitals.version = version_get(reader);
        message_out->vitals.fingerprint = bytes_get_u64(reader);
        message_out->vitals.fingerprint_age_ms = bytes_get_u32(reader);
    } else if (type == MESSAGE_PING_REQ) {
        message_out->remaining_us = bytes_get_u32(reader);
    }
    return reader->failed ? PROBE_WIRE_MALFORMED : PROBE_WIRE_OK;
}

void probe_wire_put(struct bytes_writer *writer, const struct probe_message *message) {
    const uint8_t type = message->header.type;
    ASSERT(type >= MESSAGE_PING && type <= MESSAGE_NOT_ME);
    uint8_t *start = writer->at;
    message_header_put(writer, &message->header);
    if (type <= MESSAGE_ACK && !writer->failed) {
        start[CHECKSUMS_OFFSET] = message->checksums;
    }
    bytes_put_u32(writer, message->sequence);
    if (type != MESSAGE_NACK) {
        bytes_put_u64(writer, message->name_hash);
        bytes_put_u64(writer, message->generation);
    }
    if (type <= MESSAGE_PING_REQ) {
        bytes_put_u8(writer,
                     (uint8_t)(message->held.flags | (message->was_paused ? WAS_PAUSED : 0)));
        bytes_put_u32(writer, message->held.version);
    }
    if (type <= MESSAGE_ACK) {
        bytes_put_u32(writer, message->vitals.version);
        bytes_put_u64(writer, message->vitals.fingerprint);
        bytes_put_u32(writer, message->vitals.fingerprint_age_ms);
    } else if (type == MESSAGE_PING_REQ) {
        bytes_put_u32(writer, message->remaining_us);
    }
}
