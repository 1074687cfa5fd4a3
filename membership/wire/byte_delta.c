/* membership/wire/byte_delta.c - see byte_delta.h. */
#include "membership/wire/byte_delta.h"
#include "base/hash.h"

enum {
    BLOCK_BYTES = 16,
    MATCH_BYTES_MIN = 8, /* a shorter match would cost more than the bytes themselves */
    ANCHOR_BYTES_MIN = 64,
    NUMBER_BITS = 28
};

struct match {
    size_t from, to, length; /* offsets in the base and in the target */
};

struct encoder {
    const uint8_t *base, *target;
    size_t base_size, target_size;
    uint32_t *blocks; /* offsets in the base, by the hash of the block there */
    size_t blocks_count;
    /* The last match, and the last long one. After an edit in place, the base usually continues in
     * line with one of them. */
    struct match last, anchor;
};

static void number_put(struct bytes_writer *writer, size_t number) {
    for (; number >= 0x80; number >>= 7) {
        bytes_put_u8(writer, (uint8_t)(number | 0x80));
    }
    bytes_put_u8(writer, (uint8_t)number);
}

static size_t number_get(struct bytes_reader *reader) {
    size_t number = 0;
    for (uint32_t shift = 0; shift < NUMBER_BITS; shift += 7) {
        const uint8_t byte = bytes_get_u8(reader);
        number |= (size_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return number;
        }
    }
    reader->failed = true;
    return 0;
}

static uint32_t *block_of(const struct encoder *encoder, const uint8_t *bytes) {
    return &encoder->blocks[hash64(bytes, BLOCK_BYTES) % encoder->blocks_count];
}

static void try_match(const struct encoder *encoder, size_t from, size_t to, struct match *best) {
    size_t length = 0;
    while (from + length < encoder->base_size && to + length < encoder->target_size &&
           encoder->base[from + length] == encoder->target[to + length]) {
        length++;
    }
    if (length > best->length) {
        *best = (struct match){from, to, length};
    }
}

static struct match find_match(const struct encoder *encoder, size_t to) {
    struct match best = {0};
    try_match(encoder, encoder->anchor.from + (to - encoder->anchor.to), to, &best);
    if (best.length < ANCHOR_BYTES_MIN) {
        try_match(encoder, encoder->last.from + (to - encoder->last.to), to, &best);
    }
    if (best.length < ANCHOR_BYTES_MIN && to + BLOCK_BYTES <= encoder->target_size) {
        try_match(encoder, *block_of(encoder, encoder->target + to), to, &best);
    }
    return best;
}

static void instruction_put(const struct encoder *encoder, size_t done, const struct match *match,
                            struct bytes_writer *writer) {
    number_put(writer, match->to - done);
    bytes_put(writer, encoder->target + done, match->to - done);
    number_put(writer, match->length);
    number_put(writer, match->from);
}

static void encode(struct encoder *encoder, struct bytes_writer *writer) {
    size_t done = 0;
    for (size_t to = 0; to < encoder->target_size && !writer->failed;) {
        struct match match = find_match(encoder, to);
        if (match.length < MATCH_BYTES_MIN) {
            to++;
            continue;
        }
        while (match.to > done && match.from > 0 &&
               encoder->base[match.from - 1] == encoder->target[match.to - 1]) {
            match = (struct match){match.from - 1, match.to - 1, match.length + 1};
        }
        instruction_put(encoder, done, &match, writer);
        done = to = match.to + match.length;
        encoder->last = match;
        if (match.length >= ANCHOR_BYTES_MIN) {
            encoder->anchor = match;
        }
    }
    if (done < encoder->target_size) {
        instruction_put(encoder, done, &(struct match){.to = encoder->target_size}, writer);
    }
}

void byte_delta_encode(struct memory *memory, const uint8_t *base, size_t base_size,
                       const uint8_t *target, size_t target_size, struct bytes_writer *writer) {
    struct encoder encoder = {.base = base,
                              .target = target,
                              .base_size = base_size,
                              .target_size = target_size,
                              .blocks_count = 2 * (base_size / BLOCK_BYTES) + 1};
    const size_t blocks_bytes = encoder.blocks_count * sizeof(*encoder.blocks);
    encoder.blocks = memory_alloc_zeroed(memory, blocks_bytes, HENGE_MEMORY_RING);
    if (encoder.blocks == NULL) {
        writer->failed = true;
        return;
    }
    for (size_t from = 0; from + BLOCK_BYTES <= base_size; from += BLOCK_BYTES) {
        *block_of(&encoder, base + from) = (uint32_t)from;
    }
    encode(&encoder, writer);
    memory_release(memory, encoder.blocks, blocks_bytes, HENGE_MEMORY_RING);
}

bool byte_delta_apply(struct bytes_reader delta, const uint8_t *base, size_t base_size,
                      uint8_t *target_out, size_t target_size) {
    struct bytes_writer target = bytes_writer_of(target_out, target_size);
    while (bytes_left(&delta) > 0 && !target.failed) {
        const size_t literal_size = number_get(&delta);
        const uint8_t *literal = bytes_get(&delta, literal_size);
        const size_t length = number_get(&delta);
        const size_t from = number_get(&delta);
        if (delta.failed || from + length > base_size) {
            return false;
        }
        bytes_put(&target, literal, literal_size);
        bytes_put(&target, base + from, length);
    }
    return !target.failed && bytes_available(&target) == 0;
}
