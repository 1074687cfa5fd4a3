/* ring/tokens.c - computes the positions of a member's virtual nodes.
 *
 *     text  = salt[8..15], number as u32, name        number = vnode | choice << 24
 *     token = XXH3_64(text, seed) >> 16               seed   = salt[0..7]
 *
 * All integers are little-endian. A token depends only on the cluster's salt, the member's name,
 * the number of the virtual node and its choice (token_choice.c), so a member keeps its tokens
 * across restarts and every node computes the same ones. A member that replaces another uses that
 * member's name (token_name). Any change here requires a new RING_ALGORITHM.
 *
 * Half of the salt is used as the seed, because as input it would only add a constant to XXH3's
 * accumulator. */
#include "ring/ring_internal.h"
#include "base/bytes.h"
#include "base/hash.h"

enum { SALT_HALF_BYTES = TOKEN_NUMBER_AT, CHOICE_SHIFT = 24 };

static_assert(RING_POINTS_MAX <= 1 << CHOICE_SHIFT, "the vnode number fits below the choice bits");

struct token_text token_text_of(const uint8_t salt[16], const char *name) {
    struct token_text text;
    struct bytes_reader halves = bytes_reader_of(salt, SALT_HALF_BYTES);
    text.seed = bytes_get_u64(&halves);
    struct bytes_writer writer = bytes_writer_of(text.bytes, sizeof(text.bytes));
    bytes_put(&writer, salt + SALT_HALF_BYTES, SALT_HALF_BYTES);
    bytes_put_u32(&writer, 0); /* the number, which token_of fills in */
    bytes_put(&writer, name, strlen(name));
    text.size = bytes_written(&writer);
    return text;
}

uint64_t token_of(struct token_text *text, uint32_t vnode, uint32_t choice) {
    const uint32_t number = htole32(vnode | choice << CHOICE_SHIFT);
    memcpy(text->bytes + TOKEN_NUMBER_AT, &number, sizeof(number));
    return hash64_seeded(text->bytes, text->size, text->seed) >> POINT_SLOT_BITS;
}

uint32_t choice_at(const uint8_t *choices, size_t bytes, uint32_t vnode) {
    if (vnode / 2 >= bytes) {
        return 0;
    }
    return choices[vnode / 2] >> (vnode % 2 * CHOICE_BITS) & (RING_CANDIDATES - 1);
}

static void fill_tokens(const uint8_t salt[16], const struct ring_member *member, uint64_t *tokens,
                        size_t count) {
    struct token_text text = token_text_of(salt, member_token_name(member));
    for (uint32_t vnode = 0; vnode < count; vnode++) {
        const uint32_t choice = choice_at(member->choices, member->choices_bytes, vnode);
        tokens[vnode] = token_of(&text, vnode, choice);
    }
}

uint64_t member_listed_token(const struct ring_member *member, uint32_t index) {
    struct bytes_reader reader =
        bytes_reader_of(member->tokens + (size_t)index * RING_TOKEN_BYTES, RING_TOKEN_BYTES);
    return bytes_get_integer(&reader, RING_TOKEN_BYTES);
}

void member_points_fill(const struct ring_parameters *parameters, const struct ring_member *member,
                        uint64_t *points) {
    const size_t count = member_points(member);
    if (member->tokens != NULL) {
        for (uint32_t i = 0; i < count; i++) {
            points[i] = member_listed_token(member, i);
        }
    } else if (parameters->tokens != NULL) {
        parameters->tokens->fill(parameters->tokens->context, member, points, count);
    } else {
        fill_tokens(parameters->salt, member, points, count);
    }
    for (size_t vnode = 0; vnode < count; vnode++) {
        points[vnode] = (points[vnode] << POINT_SLOT_BITS) | member->slot;
    }
}
