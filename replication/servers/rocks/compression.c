/* compression.c - see compression.h. A block has the size of its contents, and then literals and
 * references to earlier contents. */
#include "replication/servers/rocks/compression.h"

struct decoder {
    struct slice input;
    struct buffer *out;
    uint64_t size, total;
};

static bool add_literal(struct decoder *decoder, uint64_t size) {
    const struct slice literal = raw_take(&decoder->input, size);
    if (decoder->out != NULL && literal.size > 0) {
        buffer_append(decoder->out, literal.bytes, literal.size);
    }
    decoder->size += size;
    return literal.bytes != NULL;
}

static bool add_copy(struct decoder *decoder, uint64_t size, uint64_t distance) {
    if (distance == 0 || distance > decoder->size) {
        return false;
    }
    if (decoder->out != NULL) {
        char *to = buffer_reserve(decoder->out, size);
        const char *from = to - distance;
        for (size_t i = 0; i < size; i++) { /* an overlap repeats the bytes */
            to[i] = from[i];
        }
        decoder->out->end += size;
    }
    decoder->size += size;
    return true;
}

static bool step_snappy(struct decoder *decoder) {
    enum { LITERAL, SHORT_COPY, COPY, LONG_LITERAL_FROM = 60 };
    struct slice *input = &decoder->input;
    const uint64_t tag = raw_take_fixed(input, 1), kind = tag & 3, rest = tag >> 2;
    if (kind == LITERAL) {
        return add_literal(decoder,
                           1 + (rest < LONG_LITERAL_FROM
                                    ? rest
                                    : raw_take_fixed(input, rest - LONG_LITERAL_FROM + 1)));
    }
    if (kind == SHORT_COPY) {
        return add_copy(decoder, 4 + (rest & 7), rest >> 3 << 8 | raw_take_fixed(input, 1));
    }
    return add_copy(decoder, 1 + rest, raw_take_fixed(input, kind == COPY ? 2 : 4));
}

static uint64_t take_lz4_size(struct slice *input, uint64_t nibble) {
    uint64_t size = nibble;
    for (uint64_t byte = UINT8_MAX; nibble == 15 && byte == UINT8_MAX; size += byte) {
        byte = raw_take_fixed(input, 1);
    }
    return size;
}

static bool step_lz4(struct decoder *decoder) {
    struct slice *input = &decoder->input;
    const uint64_t token = raw_take_fixed(input, 1);
    if (!add_literal(decoder, take_lz4_size(input, token >> 4))) {
        return false;
    }
    if (decoder->size >= decoder->total) { /* a block ends with a literal */
        return true;
    }
    const uint64_t distance = raw_take_fixed(input, 2);
    return add_copy(decoder, 4 + take_lz4_size(input, token & 15), distance);
}

size_t decompress(enum compression type, struct slice input, struct buffer *out) {
    struct decoder decoder = {input, .out = out};
    decoder.total = raw_take_varint(&decoder.input);
    bool is_valid = decoder.total > 0 && decoder.total <= UINT32_MAX;
    while (is_valid && decoder.size < decoder.total) {
        is_valid =
            (type == SNAPPY ? step_snappy : step_lz4)(&decoder) && decoder.input.bytes != NULL;
    }
    return is_valid && decoder.size == decoder.total ? input.size - decoder.input.size : 0;
}
