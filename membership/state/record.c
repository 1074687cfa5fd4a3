/* membership/state/record.c - the limits of a record's fields, and its canonical encoding:
 *
 *     u8   format: 1
 *     u8   n, n bytes   name
 *     u64  generation
 *     u32  payload version
 *     u8   address family, 4 or 6; then 4 or 16 address bytes
 *     u16  port
 *     u16  weight
 *     u16  vnodes
 *     u8   bits 0..1 ring state; bit 2: token choices follow
 *          bit 2 set: u8 n, n bytes   choices
 *     16   boot id
 *     16   leave commitment
 *     u8   n, n bytes   role, region and zone, one after the other
 *     u16  metadata pairs, for each: u8 key bytes, u16 value bytes, key, value
 *
 * Integers are little-endian. record_fields_check has the limits of every field. */
#include "membership/state/record.h"
#include "base/hash.h"
#include "membership/rules/limits.h"
#include <string.h>

static bool is_name_byte(char byte) {
    return (byte >= 'A' && byte <= 'Z') || (byte >= 'a' && byte <= 'z') ||
           (byte >= '0' && byte <= '9') || byte == '.' || byte == '_' || byte == '-';
}

static bool is_name(const char *text, size_t size) {
    if (size == 0 || size >= HENGE_NAME_BYTES || text == NULL) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        if (!is_name_byte(text[i])) {
            return false;
        }
    }
    return true;
}

/* True if the text has no control characters, and therefore no NUL or newline. UTF-8 is allowed. */
static bool is_line(const char *text, size_t size) {
    if (size > 0 && text == NULL) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        if ((unsigned char)text[i] < 0x20 || text[i] == 0x7f) {
            return false;
        }
    }
    return true;
}

static bool is_label(const char *text, size_t size) {
    return size < HENGE_LABEL_BYTES && is_line(text, size);
}

static bool is_address(const struct henge_address *address) {
    static const uint8_t zeros[12];
    if (address->port == 0 || address->zero != 0) {
        return false;
    }
    if (address->family == 4) {
        return memcmp(address->bytes + 4, zeros, sizeof(zeros)) == 0;
    }
    return address->family == 6;
}

static int key_compare(const struct record_pair *left, const struct record_pair *right) {
    size_t common = left->key_bytes < right->key_bytes ? left->key_bytes : right->key_bytes;
    int order = memcmp(left->key, right->key, common);
    if (order != 0) {
        return order;
    }
    return (left->key_bytes > right->key_bytes) - (left->key_bytes < right->key_bytes);
}

static const char *check_metadata(const struct record_fields *fields) {
    if (fields->metadata_count > HENGE_METADATA_PAIRS_MAX) {
        return "metadata: more than 64 pairs";
    }
    size_t total = 0;
    for (size_t i = 0; i < fields->metadata_count; i++) {
        const struct record_pair *pair = &fields->metadata[i];
        if (pair->key_bytes == 0 || !is_line(pair->key, pair->key_bytes)) {
            return "metadata: a key is empty or has control characters";
        }
        if (memchr(pair->key, '=', pair->key_bytes) != NULL) {
            return "metadata: a key contains '='";
        }
        if (!is_line(pair->value, pair->value_bytes)) {
            return "metadata: a value has control characters";
        }
        if (i > 0 && key_compare(&fields->metadata[i - 1], pair) >= 0) {
            return "metadata: keys must be unique and sorted";
        }
        total += (size_t)pair->key_bytes + pair->value_bytes + 2;
    }
    return total > HENGE_METADATA_BYTES ? "metadata: more than 1024 bytes" : NULL;
}

bool record_identity_is_valid(const char *name, const char *zone,
                              const struct henge_address *address) {
    static const struct henge_address unknown;
    return is_name(name, strlen(name)) && is_label(zone, strlen(zone)) &&
           (is_address(address) || memcmp(address, &unknown, sizeof(unknown)) == 0);
}

const char *record_fields_check(const struct record_fields *fields) {
    if (!is_name(fields->name, fields->name_bytes)) {
        return "name: must be 1..63 bytes of A-Z a-z 0-9 . _ -";
    }
    if (!is_label(fields->role, fields->role_bytes)) {
        return "role: longer than 63 bytes, or contains control characters";
    }
    if (!is_label(fields->region, fields->region_bytes)) {
        return "region: longer than 63 bytes, or contains control characters";
    }
    if (!is_label(fields->zone, fields->zone_bytes)) {
        return "zone: longer than 63 bytes, or contains control characters";
    }
    if (!is_address(&fields->address)) {
        return "address: the family or port is missing, or unused bytes are not zero";
    }
    if (fields->payload_version > VERSION_MAX) {
        return "payload version: greater than 2^31";
    }
    if (fields->weight > RECORD_WEIGHT_MAX) {
        return "weight: greater than 100";
    }
    if (fields->vnodes == 0 || fields->vnodes > RECORD_VNODES_MAX) {
        return "vnodes: must be in 1..1000";
    }
    if (fields->ring_state > HENGE_RING_DRAINING) {
        return "ring state: unknown";
    }
    if (fields->choices_bytes > HENGE_RING_CHOICES_BYTES ||
        (fields->choices_bytes > 0 && fields->choices[fields->choices_bytes - 1] == 0)) {
        return "choices: more than 128 bytes, or the last one is 0";
    }
    const char *reason = check_metadata(fields);
    if (reason != NULL) {
        return reason;
    }
    return record_encoding_bytes(fields) > RECORD_ENCODED_BYTES_MAX
               ? "record: labels and metadata together are too large for one datagram"
               : NULL;
}

void record_fields_of(const struct record *record, struct record_fields *fields_out) {
    memset(fields_out, 0, offsetof(struct record_fields, metadata));
    fields_out->name = record->name;
    fields_out->role = record_role(record);
    fields_out->region = record_region(record);
    fields_out->zone = record_zone(record);
    fields_out->name_bytes = record->name_bytes;
    fields_out->role_bytes = record->role_bytes;
    fields_out->region_bytes = record->region_bytes;
    fields_out->zone_bytes = record->zone_bytes;
    fields_out->generation = record->generation;
    fields_out->payload_version = record->payload_version;
    fields_out->address = record->address;
    fields_out->weight = record->weight;
    fields_out->vnodes = record->vnodes;
    fields_out->ring_state = record->ring_state;
    fields_out->choices_bytes = record->choices_bytes;
    fields_out->choices = record_choices(record);
    memcpy(fields_out->boot_id, record_boot_id(record), RECORD_BOOT_BYTES);
    memcpy(fields_out->leave_commitment, record_leave_commitment(record), RECORD_PROOF_BYTES);
    fields_out->metadata_count = record->metadata_count;
    for (size_t i = 0; i < record->metadata_count; i++) {
        struct record_pair *pair = &fields_out->metadata[i];
        pair->key = record_metadata(record)[2 * i];
        pair->value = record_metadata(record)[2 * i + 1];
        pair->key_bytes = (uint8_t)strlen(pair->key);
        pair->value_bytes = (uint16_t)strlen(pair->value);
    }
}

enum {
    RECORD_FORMAT = 1,
    /* format, name length, generation, payload version, family, port, weight, vnodes, ring state */
    HEADER_FIXED_BYTES = 1 + 1 + 8 + 4 + 1 + 2 + 2 + 2 + 1,
    /* boot ID, commitment, three string lengths, metadata count */
    TAIL_FIXED_BYTES = RECORD_BOOT_BYTES + RECORD_PROOF_BYTES + 3 + 2,
    RING_STATE_MASK = 0x03,
    CHOICES_FOLLOW = 0x04 /* in the same byte as the ring state */
};

static size_t address_bytes(uint8_t family) {
    return family == 4 ? 4 : 16;
}

static_assert(HEADER_FIXED_BYTES + HENGE_NAME_BYTES + 16 + 1 + HENGE_RING_CHOICES_BYTES <=
                  UINT8_MAX,
              "the boot ID's offset fits in one byte");

size_t record_boot_id_offset(const struct record_fields *fields) {
    return HEADER_FIXED_BYTES + fields->name_bytes + address_bytes(fields->address.family) +
           (fields->choices_bytes > 0 ? 1U + fields->choices_bytes : 0);
}

size_t record_encoding_bytes(const struct record_fields *fields) {
    size_t total = record_boot_id_offset(fields) + TAIL_FIXED_BYTES + fields->role_bytes +
                   fields->region_bytes + fields->zone_bytes;
    for (size_t i = 0; i < fields->metadata_count; i++) {
        total += PAIR_ENCODED_OVERHEAD_BYTES + (size_t)fields->metadata[i].key_bytes +
                 fields->metadata[i].value_bytes;
    }
    return total;
}

static void put_text(struct bytes_writer *writer, const char *text, uint8_t size) {
    bytes_put_u8(writer, size);
    if (size > 0) {
        bytes_put(writer, text, size);
    }
}

static void put_ring_state(struct bytes_writer *writer, const struct record_fields *fields) {
    bool has_choices = fields->choices_bytes > 0;
    bytes_put_u8(writer, (uint8_t)(fields->ring_state | (has_choices ? CHOICES_FOLLOW : 0)));
    if (has_choices) {
        bytes_put_u8(writer, fields->choices_bytes);
        bytes_put(writer, fields->choices, fields->choices_bytes);
    }
}

void record_encode(struct bytes_writer *writer, const struct record_fields *fields) {
    bytes_put_u8(writer, RECORD_FORMAT);
    put_text(writer, fields->name, fields->name_bytes);
    bytes_put_u64(writer, fields->generation);
    bytes_put_u32(writer, fields->payload_version);
    bytes_put_u8(writer, fields->address.family);
    bytes_put(writer, fields->address.bytes, address_bytes(fields->address.family));
    bytes_put_u16(writer, fields->address.port);
    bytes_put_u16(writer, fields->weight);
    bytes_put_u16(writer, fields->vnodes);
    put_ring_state(writer, fields);
    bytes_put(writer, fields->boot_id, RECORD_BOOT_BYTES);
    bytes_put(writer, fields->leave_commitment, RECORD_PROOF_BYTES);
    put_text(writer, fields->role, fields->role_bytes);
    put_text(writer, fields->region, fields->region_bytes);
    put_text(writer, fields->zone, fields->zone_bytes);
    bytes_put_u16(writer, fields->metadata_count);
    for (size_t i = 0; i < fields->metadata_count; i++) {
        const struct record_pair *pair = &fields->metadata[i];
        bytes_put_u8(writer, pair->key_bytes);
        bytes_put_u16(writer, pair->value_bytes);
        bytes_put(writer, pair->key, pair->key_bytes);
        if (pair->value_bytes > 0) {
            bytes_put(writer, pair->value, pair->value_bytes);
        }
    }
}

static const char *get_text(struct bytes_reader *reader, uint8_t *size_out) {
    *size_out = bytes_get_u8(reader);
    const uint8_t *text = bytes_get(reader, *size_out);
    return text == NULL ? "" : (const char *)text;
}

uint64_t record_name_hash_of(const uint8_t *encoded, size_t encoded_bytes) {
    struct bytes_reader reader = bytes_reader_of(encoded, encoded_bytes);
    uint8_t name_bytes;
    (void)bytes_get_u8(&reader);
    const char *name = get_text(&reader, &name_bytes);
    return reader.failed ? 0 : hash64(name, name_bytes);
}

static void get_address(struct bytes_reader *reader, struct henge_address *address) {
    address->family = bytes_get_u8(reader);
    const uint8_t *bytes = bytes_get(reader, address_bytes(address->family));
    if (bytes != NULL) {
        memcpy(address->bytes, bytes, address_bytes(address->family));
    }
    address->port = bytes_get_u16(reader);
}

static void get_metadata(struct bytes_reader *reader, struct record_fields *fields) {
    fields->metadata_count = bytes_get_u16(reader);
    if (fields->metadata_count > HENGE_METADATA_PAIRS_MAX) {
        reader->failed = true;
        fields->metadata_count = 0;
    }
    for (size_t i = 0; i < fields->metadata_count && !reader->failed; i++) {
        struct record_pair *pair = &fields->metadata[i];
        pair->key_bytes = bytes_get_u8(reader);
        pair->value_bytes = bytes_get_u16(reader);
        pair->key = (const char *)bytes_get(reader, pair->key_bytes);
        pair->value = (const char *)bytes_get(reader, pair->value_bytes);
    }
}

static void get_ring_state(struct bytes_reader *reader, struct record_fields *fields) {
    uint8_t flags = bytes_get_u8(reader);
    fields->ring_state = flags & RING_STATE_MASK;
    if ((flags & ~(RING_STATE_MASK | CHOICES_FOLLOW)) != 0) {
        reader->failed = true;
    }
    if ((flags & CHOICES_FOLLOW) != 0) {
        fields->choices_bytes = bytes_get_u8(reader);
        fields->choices = bytes_get(reader, fields->choices_bytes);
        if (fields->choices_bytes == 0 || fields->choices == NULL) {
            reader->failed = true;
        }
    }
}

bool record_decode(struct bytes_reader *reader, struct record_fields *fields_out) {
    /* Only the fields before the metadata are cleared. The pairs make up most of the struct, and
     * those in use are written below. */
    memset(fields_out, 0, offsetof(struct record_fields, metadata));
    if (bytes_get_u8(reader) != RECORD_FORMAT) {
        reader->failed = true;
    }
    fields_out->name = get_text(reader, &fields_out->name_bytes);
    fields_out->generation = bytes_get_u64(reader);
    fields_out->payload_version = bytes_get_u32(reader);
    get_address(reader, &fields_out->address);
    fields_out->weight = bytes_get_u16(reader);
    fields_out->vnodes = bytes_get_u16(reader);
    get_ring_state(reader, fields_out);
    const uint8_t *boot_id = bytes_get(reader, RECORD_BOOT_BYTES);
    if (boot_id != NULL) {
        memcpy(fields_out->boot_id, boot_id, RECORD_BOOT_BYTES);
    }
    const uint8_t *commitment = bytes_get(reader, RECORD_PROOF_BYTES);
    if (commitment != NULL) {
        memcpy(fields_out->leave_commitment, commitment, RECORD_PROOF_BYTES);
    }
    fields_out->role = get_text(reader, &fields_out->role_bytes);
    fields_out->region = get_text(reader, &fields_out->region_bytes);
    fields_out->zone = get_text(reader, &fields_out->zone_bytes);
    get_metadata(reader, fields_out);
    if (!reader->failed && record_fields_check(fields_out) != NULL) {
        reader->failed = true;
    }
    return !reader->failed;
}
