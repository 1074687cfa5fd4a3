/* services/transfers/store_wire.c - see store_wire.h. */
#include "services/transfers/store_wire.h"

void store_name_put(struct bytes_writer *writer, const char *name) {
    const size_t size = strlen(name);
    bytes_put_u8(writer, (uint8_t)size);
    bytes_put(writer, name, size);
}

bool store_name_get(struct bytes_reader *reader, char name_out[HENGE_NAME_BYTES]) {
    const size_t size = bytes_get_u8(reader);
    const uint8_t *bytes = bytes_get(reader, size);
    if (bytes == NULL || size == 0 || size >= HENGE_NAME_BYTES || memchr(bytes, 0, size) != NULL) {
        return false;
    }
    memcpy(name_out, bytes, size);
    name_out[size] = '\0';
    return true;
}

void store_header_put(struct bytes_writer *writer, const struct store_header *header) {
    bytes_put_u32(writer, header->to);
    bytes_put_u32(writer, header->from);
    bytes_put_u8(writer, header->kind);
    bytes_put_u64(writer, header->words[0]);
    bytes_put_u64(writer, header->words[1]);
    bytes_put_u16(writer, header->count);
}

static bool has_holders(uint8_t kind) {
    return kind == STORE_ANSWER || kind == STORE_MARKS;
}

void store_entry_put(struct bytes_writer *writer, uint8_t kind, const struct store_entry *entry) {
    bytes_put_u64(writer, entry->words[0]);
    bytes_put_u64(writer, entry->words[1]);
    if (has_holders(kind)) {
        bytes_put_u8(writer, entry->flags);
        bytes_put_u8(writer, entry->holders_count);
        for (uint32_t i = 0; i < entry->holders_count; i++) {
            bytes_put_u64(writer, entry->holders[i].generation);
            store_name_put(writer, entry->holders[i].name);
        }
    }
}

bool store_entry_get(struct bytes_reader *reader, uint8_t kind, struct store_entry *entry_out) {
    entry_out->words[0] = bytes_get_u64(reader);
    entry_out->words[1] = bytes_get_u64(reader);
    entry_out->flags = has_holders(kind) ? bytes_get_u8(reader) : 0;
    entry_out->holders_count = has_holders(kind) ? bytes_get_u8(reader) : 0;
    if (entry_out->holders_count > ANSWER_HOLDERS_MAX) {
        return false;
    }
    for (uint32_t i = 0; i < entry_out->holders_count; i++) {
        entry_out->holders[i].generation = bytes_get_u64(reader);
        if (!store_name_get(reader, entry_out->holders[i].name)) {
            return false;
        }
    }
    const bool is_range = kind < STORE_MISSING || kind == STORE_TESTIMONY ||
                          kind == STORE_CONFIRM || kind == STORE_CONFIRMED;
    return !reader->failed && (!is_range || entry_out->range.first <= entry_out->range.last);
}

uint64_t store_testimony_counter(const struct store_header *header, struct bytes_reader entries) {
    (void)bytes_get(&entries, header->count * sizeof(struct range));
    const uint64_t value = bytes_get_u64(&entries);
    return entries.failed ? 0 : value;
}

struct disk_record store_testimony_record(const struct store_header *header,
                                          struct bytes_reader entries) {
    (void)bytes_get(&entries, header->count * sizeof(struct range) + sizeof(uint64_t));
    struct disk_record record = {.id = bytes_get_u64(&entries)};
    const uint8_t flags = bytes_get_u8(&entries);
    record.is_holder = (flags & RECORD_HOLDER) != 0;
    record.is_gone = (flags & RECORD_GONE) != 0;
    record.knows_loss = (flags & RECORD_KNOWS_LOSS) != 0;
    const struct disk_record nothing = {};
    return entries.failed ? nothing : record;
}

static bool is_known_kind(uint8_t kind) {
    return (kind >= STORE_OFFER && kind <= STORE_OUT) ||
           (kind >= STORE_CHECK && kind <= STORE_MARKS);
}

bool store_message_check(struct bytes_reader *reader, struct store_header *header_out) {
    header_out->to = bytes_get_u32(reader);
    header_out->from = bytes_get_u32(reader);
    header_out->kind = bytes_get_u8(reader);
    header_out->words[0] = bytes_get_u64(reader);
    header_out->words[1] = bytes_get_u64(reader);
    header_out->count = bytes_get_u16(reader);
    struct bytes_reader entries = *reader;
    struct store_entry entry;
    bool is_valid = !reader->failed && is_known_kind(header_out->kind);
    for (uint32_t i = 0; is_valid && i < header_out->count; i++) {
        is_valid = store_entry_get(&entries, header_out->kind, &entry);
    }
    return is_valid;
}
