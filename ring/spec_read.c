/* ring/spec_read.c - decodes a spec, and prepares it for ring_build. See spec.h. */
#include "base/bytes.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "ring/member_list.h"
#include "ring/ring_internal.h"
#include "ring/spec.h"
#include <string.h>

/* Tokens of different members may be equal here. A ring orders those by name. */
static bool read_tokens(struct bytes_reader *reader, struct ring_member *member) {
    uint64_t least = 0;
    member->tokens = reader->at;
    for (uint32_t i = 0; i < member->vnodes && !reader->failed; i++) {
        const uint64_t token = bytes_get_integer(reader, RING_TOKEN_BYTES);
        reader->failed |= token < least;
        least = token + 1;
    }
    if (reader->failed || member->weight != (member->vnodes > 0) || member->choices_bytes > 0) {
        return false;
    }
    member->hash = ring_member_hash(member);
    return true;
}

static bool has_valid_rows(const struct ring_spec *spec, enum henge_ring_which which) {
    uint16_t row[HENGE_ROUTE_OWNERS_MAX];
    for (size_t i = 0; i < (size_t)spec->partitions * spec->replicas; i++) {
        const size_t rank = i % spec->replicas;
        row[rank] = ring_spec_cell(spec, which, i);
        if (row[rank] >= spec->count || contains(row, rank, row[rank])) {
            return false;
        }
    }
    return true;
}

static bool read_tables(struct bytes_reader *reader, struct ring_spec *spec) {
    spec->partitions = bytes_get_u32(reader);
    spec->replicas = bytes_get_u8(reader);
    if (spec->partitions < 1 || spec->partitions > HENGE_RING_PARTITIONS_MAX ||
        spec->replicas < 1 || spec->replicas > HENGE_ROUTE_OWNERS_MAX) {
        return false;
    }
    const size_t table_bytes = (size_t)spec->partitions * spec->replicas * sizeof(uint16_t);
    const uint8_t *current = bytes_get(reader, table_bytes);
    spec->tables[HENGE_RING_CURRENT] = current;
    spec->tables[HENGE_RING_NEXT] =
        bytes_left(reader) > 0 ? bytes_get(reader, table_bytes) : current;
    return !reader->failed && has_valid_rows(spec, HENGE_RING_CURRENT) &&
           has_valid_rows(spec, HENGE_RING_NEXT);
}

static bool read_placement(struct bytes_reader *reader, struct ring_spec *spec) {
    bool is_valid = spec->count > 0 && (spec->kind != SPEC_TABLE || read_tables(reader, spec));
    for (uint32_t i = 0; is_valid && spec->kind == SPEC_TOKENS && i < spec->count; i++) {
        is_valid = read_tokens(reader, &spec->members[i]);
    }
    return is_valid && bytes_left(reader) == 0;
}

enum henge_status ring_spec_read(struct memory *memory, const void *bytes, size_t size,
                                 struct ring_spec *spec_out) {
    *spec_out = (struct ring_spec){.is_imported = ring_spec_is_imported(bytes, size)};
    if (!spec_out->is_imported) {
        return member_list_read(memory, bytes, size, &spec_out->members, &spec_out->count);
    }
    struct bytes_reader reader = bytes_reader_of((const uint8_t *)bytes + 1, size - 1);
    const uint8_t own_hash = bytes_get_u8(&reader);
    const uint8_t kind = bytes_get_u8(&reader);
    const uint32_t list_bytes = bytes_get_u32(&reader);
    const uint8_t *list = bytes_get(&reader, list_bytes);
    if (reader.failed || own_hash > 1 || kind > SPEC_TABLE) {
        return HENGE_CORRUPT;
    }
    spec_out->has_own_hash = own_hash != 0;
    spec_out->kind = kind;
    enum henge_status status =
        member_list_read(memory, list, list_bytes, &spec_out->members, &spec_out->count);
    if (status == HENGE_OK && !read_placement(&reader, spec_out)) {
        ring_spec_release(memory, spec_out);
        status = HENGE_CORRUPT;
    }
    return status;
}

void ring_spec_release(struct memory *memory, const struct ring_spec *spec) {
    memory_release(memory, spec->members, spec->count * sizeof(*spec->members), HENGE_MEMORY_RING);
}

uint32_t ring_spec_rank_of(const struct ring_spec *spec, const char *name) {
    return (uint32_t)(member_list_find(spec->members, spec->count, name) - spec->members);
}

/* --- Tables --- */

/* The hash covers names instead of ranks, so a next table keeps it when it becomes the current one
 * in a list with other members. Returns false if out of memory. */
static bool fill_partitions(struct memory *memory, const struct ring_spec *spec,
                            enum henge_ring_which which, struct ring_partitions *table) {
    const uint32_t width = spec->replicas;
    uint32_t count = 2;
    while (count < spec->partitions) {
        count *= 2;
    }
    uint16_t *slots =
        memory_alloc_array(memory, (size_t)count * width, sizeof(*slots), HENGE_MEMORY_RING);
    if (slots == NULL) {
        return false;
    }
    uint64_t hash = hash64_pair(count, width);
    for (size_t i = 0; i < (size_t)count * width; i++) {
        const size_t row = min_of(i / width, (size_t)spec->partitions - 1);
        const struct ring_member *owner =
            &spec->members[ring_spec_cell(spec, which, row * width + i % width)];
        slots[i] = owner->slot;
        hash = hash64_pair(hash, hash64_text(owner->name));
    }
    *table = (struct ring_partitions){.slots = slots, .count = count, .width = width, .hash = hash};
    return true;
}

/* The weights say nothing about the owners, so they stay out of the fingerprint. */
static void set_ring_states(const struct ring_spec *spec) {
    enum { IN_CURRENT = 1 << HENGE_RING_CURRENT, IN_NEXT = 1 << HENGE_RING_NEXT };
    for (uint32_t i = 0; i < spec->count; i++) {
        spec->members[i].weight = 0;
    }
    for (size_t i = 0; i < (size_t)spec->partitions * spec->replicas; i++) {
        spec->members[ring_spec_cell(spec, HENGE_RING_CURRENT, i)].weight |= IN_CURRENT;
        spec->members[ring_spec_cell(spec, HENGE_RING_NEXT, i)].weight |= IN_NEXT;
    }
    for (uint32_t i = 0; i < spec->count; i++) {
        struct ring_member *member = &spec->members[i];
        member->ring_state = member->weight == IN_CURRENT ? HENGE_RING_DRAINING
                             : member->weight == IN_NEXT  ? HENGE_RING_JOINING
                                                          : HENGE_RING_ACTIVE;
        member->weight = member->weight != 0;
        member->vnodes = 1;
        member->hash = ring_member_hash(member);
    }
}

bool ring_spec_place(struct memory *memory, struct ring_spec *spec,
                     struct ring_partitions partitions_out[2]) {
    partitions_out[HENGE_RING_CURRENT] = partitions_out[HENGE_RING_NEXT] =
        (struct ring_partitions){0};
    if (spec->kind != SPEC_TABLE) {
        return true;
    }
    set_ring_states(spec);
    return fill_partitions(memory, spec, HENGE_RING_CURRENT, &partitions_out[HENGE_RING_CURRENT]) &&
           fill_partitions(memory, spec, HENGE_RING_NEXT, &partitions_out[HENGE_RING_NEXT]);
}
