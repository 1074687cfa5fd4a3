/* tables.c - see tables.h.
 *
 *     table   data blocks, filter, index, range deletions, properties, their index, footer
 *     block   entries, u32 offsets of some entries, u32 their count; u8 compression, u32 checksum
 *     entry   varint sizes of the prefix that the previous key shares, the rest and the value;
 *             the rest of the key, which ends with a u8 type and a u56 sequence; the value */
#include "replication/servers/rocks/tables.h"

#include "replication/servers/rocks/compression.h"
#include "replication/servers/rocks/logs.h"

#include <henge/henge.h>
#include <string.h>

enum { TRAILER_BYTES = 5, SUFFIX_BYTES = 8, FOOTER_BYTES = 53, RESTART_BYTES = 4 };
enum { FLIPPED_BYTES_MAX = 16384 }; /* the search for a flipped bit takes quadratic time */

struct reader {
    struct file_image file;
    struct raw_visitor visitor;
    uint32_t salt; /* of the checksums, from format 6 on */
    struct buffer contents, key;
    bool has_properties;
    uint64_t data_bytes, ranges; /* according to them */
    uint64_t ranges_seen;
    struct patch patch; /* of the last block with a flipped bit */
};

static struct slice rest_from(const struct reader *reader, size_t offset) {
    return (struct slice){reader->file.bytes + offset, reader->file.size - offset};
}

static uint32_t number_at(const struct reader *reader, size_t offset) {
    struct slice rest = rest_from(reader, offset);
    return (uint32_t)raw_take_fixed(&rest, sizeof(uint32_t));
}

/* --- Entries --- */
struct stored_entry {
    uint64_t shared;
    struct slice rest, value;
};

/* Returns false after the last one, where the first offset reads as an empty key. */
static bool take_entry(struct slice *input, uint64_t previous_size,
                       struct stored_entry *entry_out) {
    struct slice rest = *input;
    entry_out->shared = raw_take_varint(&rest);
    const uint64_t rest_size = raw_take_varint(&rest), value_size = raw_take_varint(&rest);
    entry_out->rest = raw_take(&rest, rest_size);
    entry_out->value = raw_take(&rest, value_size);
    if (rest.bytes == NULL || entry_out->shared > previous_size ||
        entry_out->shared + rest_size <= SUFFIX_BYTES) {
        return false;
    }
    *input = rest;
    return true;
}

/* Returns the size of the uncompressed block at the start of `input`, or 0 if there is none. */
static size_t plain_size(struct slice input) {
    struct slice rest = input;
    uint64_t entries = 0;
    for (struct stored_entry entry = {0};
         take_entry(&rest, entry.shared + entry.rest.size, &entry);) {
        entries++;
    }
    if (entries == 0 || raw_take_fixed(&rest, RESTART_BYTES) != 0) {
        return 0;
    }
    for (uint64_t count = 1; count <= entries; count++) {
        /* Later versions keep flags in the top bits. */
        if ((raw_take_fixed(&rest, RESTART_BYTES) & UINT32_MAX >> 4) == count) {
            return input.size - rest.size;
        }
    }
    return 0;
}

static bool is_text(struct slice slice, const char *text) {
    return slices_are_equal(slice, (struct slice){text, strlen(text)});
}

/* Returns whether it belongs in a data block. The keys of metadata are text, which is no type. */
static bool visit_entry(struct reader *reader, struct slice key, struct slice value, bool is_lost) {
    struct slice suffix = key;
    struct raw_entry entry = {raw_take(&suffix, key.size - SUFFIX_BYTES), .value = value};
    const uint64_t type = raw_take_fixed(&suffix, 1);
    if (is_text(key, "rocksdb.data.size")) {
        reader->has_properties = true;
        reader->data_bytes = raw_take_varint(&value);
    } else if (is_text(key, "rocksdb.num.range-deletions")) {
        reader->ranges = raw_take_varint(&value);
    } else if (raw_is_type(type) && reader->visitor.visit != NULL) {
        entry.type = is_lost ? RAW_DELETE : (enum raw_type)type;
        entry.sequence = raw_take_fixed(&suffix, SUFFIX_BYTES - 1);
        reader->ranges_seen += type == RAW_DELETE_RANGE;
        reader->visitor.visit(reader->visitor.context, &entry);
    }
    return type == RAW_PUT || type == RAW_DELETE;
}

/* Returns whether it is a data block. */
static bool visit_block(struct reader *reader, size_t offset, size_t size, bool is_lost) {
    struct slice block = {reader->file.bytes + offset, size};
    struct buffer *key = &reader->key, *contents = &reader->contents;
    const enum compression type = (uint8_t)block.bytes[size];
    bool is_data = false;
    key->end = contents->end = 0;
    if (type != UNCOMPRESSED) {
        (void)decompress(type, block, contents);
        block = (struct slice){buffer_bytes(contents), buffer_size(contents)};
    }
    if (plain_size(block) != block.size) { /* the index has another format */
        return false;
    }
    for (struct stored_entry entry; take_entry(&block, key->end, &entry);) {
        key->end = entry.shared;
        buffer_append(key, entry.rest.bytes, entry.rest.size);
        is_data |=
            visit_entry(reader, (struct slice){buffer_bytes(key), key->end}, entry.value, is_lost);
    }
    return is_data;
}

/* --- Finding blocks --- */
/* Returns the stored checksum minus the unsalted XXH3 one. */
static uint32_t checksum_excess(const struct reader *reader, size_t offset, size_t size) {
    const char *block = reader->file.bytes + offset;
    return number_at(reader, offset + size + 1) -
           ((uint32_t)henge_ring_hash(block, size) ^ (uint8_t)block[size] * UINT32_C(0x6b9083d9));
}

static bool matches_xxh3(const struct reader *reader, size_t offset, size_t size) {
    const uint32_t position = (uint32_t)offset + (uint32_t)((uint64_t)offset >> 32);
    return checksum_excess(reader, offset, size) ==
           (reader->salt != 0 ? reader->salt ^ position : 0);
}

/* Returns the size of the block at this offset without its trailer, or 0 if there is none. */
static size_t block_at(const struct reader *reader, size_t offset, bool verifies) {
    static const enum compression types[] = {UNCOMPRESSED, SNAPPY, LZ4};
    const struct slice rest = rest_from(reader, offset);
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        const size_t size =
            types[i] == UNCOMPRESSED ? plain_size(rest) : decompress(types[i], rest, NULL);
        if (size > 0 && size + TRAILER_BYTES <= rest.size &&
            (uint8_t)rest.bytes[size] == types[i] &&
            (!verifies || matches_xxh3(reader, offset, size) ||
             masked_crc(rest.bytes, size + 1) == number_at(reader, offset + size + 1))) {
            return size;
        }
    }
    return 0;
}

/* The footer has the salt. In case that is damaged, the first block implies one too, which counts
 * if it fits another block. */
static void find_salt(struct reader *reader) {
    enum { SALT_AT = 9, FORMAT_AT = 41, SALTED_FORMAT = 6 };
    const size_t footer = reader->file.size - FOOTER_BYTES;
    const uint32_t stated =
        reader->file.size >= FOOTER_BYTES && number_at(reader, footer + FORMAT_AT) >= SALTED_FORMAT
            ? number_at(reader, footer + SALT_AT)
            : 0;
    const size_t size = block_at(reader, 0, false);
    reader->salt = size > 0 ? checksum_excess(reader, 0, size) : stated;
    for (size_t at = size; reader->salt != stated && at < reader->file.size;) {
        const size_t other = block_at(reader, at, false);
        if (other > 0 && matches_xxh3(reader, at, other)) {
            return;
        }
        at += other > 0 ? other + TRAILER_BYTES : 1;
    }
    reader->salt = stated;
}

/* Returns false unless the bytes between the offsets are one data block with a flipped bit. */
static bool visit_flipped(struct reader *reader, size_t offset, size_t end) {
    if (end > reader->file.size || end <= offset + TRAILER_BYTES ||
        end - offset > FLIPPED_BYTES_MAX) {
        return false;
    }
    uint8_t *bytes = (uint8_t *)reader->file.bytes + offset;
    const size_t size = end - offset - TRAILER_BYTES;
    bool is_found = false;
    for (size_t bit = 0; bit < 8 * (end - offset) && !is_found; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        is_found = matches_xxh3(reader, offset, size) && block_at(reader, offset, true) == size &&
                   visit_block(reader, offset, size, true);
        reader->patch = (struct patch){.offset = offset + bit / 8, .byte = bytes[bit / 8]};
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    return is_found;
}

/* Returns whether there is no gap between two data blocks. */
static bool visit_gap(struct reader *reader, size_t offset, size_t end) {
    (void)visit_flipped(reader, offset, end);
    return offset == end;
}

static bool close_reader(struct reader *reader, bool result) {
    buffer_free(&reader->contents);
    buffer_free(&reader->key);
    return result;
}

static bool read_all(struct reader *reader) {
    size_t data_end = 0;
    bool is_whole = true;
    if (reader->file.size == 0) {
        return false;
    }
    find_salt(reader);
    for (size_t at = 0, end; at < reader->file.size; at = end) {
        const size_t size = block_at(reader, at, true);
        end = size > 0 ? at + size + TRAILER_BYTES : at + 1;
        if (size > 0 && visit_block(reader, at, size, false)) {
            is_whole &= visit_gap(reader, data_end, at);
            data_end = end;
        }
    }
    is_whole &= reader->has_properties && visit_gap(reader, data_end, reader->data_bytes);
    return close_reader(reader, is_whole && reader->ranges_seen == reader->ranges);
}

bool table_read(struct file_image file, struct raw_visitor visitor) {
    return read_all(&(struct reader){file, .visitor = visitor});
}

uint64_t table_data_bytes(struct file_image file) {
    struct reader reader = {.file = file};
    (void)read_all(&reader);
    return reader.data_bytes;
}

bool table_read_flipped(struct file_image file, size_t offset, size_t size,
                        struct raw_visitor visitor, struct patch *patch) {
    struct reader reader = {file, .visitor = visitor};
    find_salt(&reader);
    const bool is_known = visit_flipped(&reader, offset, offset + size + TRAILER_BYTES);
    *patch = reader.patch;
    return close_reader(&reader, is_known);
}
