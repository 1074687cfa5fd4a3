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

static void held_get(struct bytes_reader *reader, bool is_short, struct probe_message *message) {
    const uint8_t type = message->header.type, flags = bytes_get_u8(reader);
    const uint8_t status = flags & HELD_BITS;
    const uint32_t version = is_short && status == 0 ? 0 : version_get(reader);
    message->held = (struct held){.flags = status, .version = status != 0 ? version : 0};
    message->was_paused = type == MESSAGE_ACK && (flags & WAS_PAUSED) != 0;
}

enum probe_wire_result probe_wire_get(struct bytes_reader *reader,
                                      struct probe_message *message_out) {
    const uint8_t *start = reader->at;
    struct message_header *header = &message_out->header;
    if (!message_header_get(reader, header)) {
        return PROBE_WIRE_MALFORMED;
    }
    if (header->type < MESSAGE_PING || header->type > MESSAGE_SHORT_ACK) {
        return PROBE_WIRE_UNKNOWN;
    }
    const bool is_short = header->type == MESSAGE_SHORT_ACK;
    const uint8_t type = header->type = is_short ? MESSAGE_ACK : header->type;
    message_out->sequence = bytes_get_u32(reader);
    if (is_short) {
        message_out->name_hash = header->source_name_hash;
        message_out->generation = header->source_generation;
    } else if (type != MESSAGE_NACK) {
        message_out->name_hash = bytes_get_u64(reader);
        message_out->generation = bytes_get_u64(reader);
    }
    if (type <= MESSAGE_PING_REQ) {
        held_get(reader, is_short, message_out);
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

static void held_put(struct bytes_writer *writer, bool is_short,
                     const struct probe_message *message) {
    const bool is_ping = message->header.type == MESSAGE_PING;
    bytes_put_u8(writer, (uint8_t)(message->held.flags | (message->was_paused ? WAS_PAUSED : 0) |
                                   (is_ping ? MAY_BE_SHORT : 0)));
    if (!is_short || (message->held.flags & HELD_BITS) != 0) {
        bytes_put_u32(writer, message->held.version);
    }
}

void probe_wire_put(struct bytes_writer *writer, const struct probe_message *message) {
    struct message_header header = message->header;
    const uint8_t type = header.type;
    ASSERT(type >= MESSAGE_PING && type <= MESSAGE_NOT_ME);
    const bool is_short = type == MESSAGE_ACK && probe_is_own(message);
    uint8_t *start = writer->at;
    header.type = is_short ? MESSAGE_SHORT_ACK : type;
    message_header_put(writer, &header);
    if (type <= MESSAGE_ACK && !writer->failed) {
        start[CHECKSUMS_OFFSET] = message->checksums;
    }
    bytes_put_u32(writer, message->sequence);
    if (type != MESSAGE_NACK && !is_short) {
        bytes_put_u64(writer, message->name_hash);
        bytes_put_u64(writer, message->generation);
    }
    if (type <= MESSAGE_PING_REQ) {
        held_put(writer, is_short, message);
    }
    if (type <= MESSAGE_ACK) {
        bytes_put_u32(writer, message->vitals.version);
        bytes_put_u64(writer, message->vitals.fingerprint);
        bytes_put_u32(writer, message->vitals.fingerprint_age_ms);
    } else if (type == MESSAGE_PING_REQ) {
        bytes_put_u32(writer, message->remaining_us);
    }
}
