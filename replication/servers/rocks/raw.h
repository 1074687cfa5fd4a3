/* raw.h - the entries of RocksDB's files, for reading them where RocksDB gives up. No state. */
#ifndef REPLICATION_SERVERS_ROCKS_RAW_H
#define REPLICATION_SERVERS_ROCKS_RAW_H

#include "replication/servers/frontend/frontend.h"
#include "replication/servers/frontend/support/file_image.h"

/* These are RocksDB's numbers. The value of a range deletion is its exclusive end. */
enum raw_type { RAW_DELETE = 0, RAW_PUT = 1, RAW_DELETE_RANGE = 15 };

struct raw_entry {
    struct slice key, value;
    uint64_t sequence;
    enum raw_type type;
};

struct raw_visitor {
    void (*visit)(void *context, const struct raw_entry *entry);
    void *context;
};

/* Undoes a flipped bit of a table. */
struct patch {
    uint64_t table, offset;
    uint8_t byte;
};

static inline bool raw_is_type(uint64_t type) {
    return type == RAW_DELETE || type == RAW_PUT || type == RAW_DELETE_RANGE;
}

/* These consume the start of a slice. If it is too short, its bytes become NULL and stay so. */
static inline struct slice raw_take(struct slice *input, uint64_t size) {
    if (input->bytes == NULL || size > input->size) {
        return *input = (struct slice){0};
    }
    *input = (struct slice){input->bytes + size, input->size - size};
    return (struct slice){input->bytes - size, size};
}

static inline uint64_t raw_take_fixed(struct slice *input, size_t size) { /* little-endian */
    const struct slice part = raw_take(input, size);
    uint64_t number = 0;
    for (size_t i = 0; i < part.size; i++) {
        number |= (uint64_t)(uint8_t)part.bytes[i] << 8 * i;
    }
    return number;
}

static inline uint64_t raw_take_varint(struct slice *input) {
    uint64_t number = 0, byte = 0x80;
    for (unsigned shift = 0; shift < 64 && byte >= 0x80; shift += 7) {
        byte = raw_take_fixed(input, 1);
        number |= (byte & 0x7f) << shift;
    }
    return number;
}
#endif
