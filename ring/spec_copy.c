/* ring/spec_copy.c - turns an encoded spec back into the application's struct. See spec.h. */
#include "ring/ring_internal.h"
#include "ring/spec.h"
#include <string.h>

/* One block. The members are followed by the tokens, the tables, and the encoded bytes, which have
 * the members' strings. */
struct spec_copy {
    struct henge_ring_spec spec;
    size_t block_bytes;
    struct henge_ring_member members[];
};

static size_t tokens_of(const struct ring_spec *spec) {
    size_t count = 0;
    for (uint32_t i = 0; spec->kind == SPEC_TOKENS && i < spec->count; i++) {
        count += spec->members[i].vnodes;
    }
    return count;
}

/* `strings` is a copy of the `bytes` into which the members point. */
static void copy_members(const struct ring_spec *spec, const char *bytes, const char *strings,
                         struct henge_ring_member *members_out) {
    for (uint32_t i = 0; i < spec->count; i++) {
        const struct ring_member *member = &spec->members[i];
        members_out[i] = (struct henge_ring_member){
            .size_bytes = sizeof(*members_out),
            .name = strings + (member->name - bytes),
            .zone = strings + (member->zone - bytes),
            .region = strings + (member->region - bytes),
            .role = strings + (member->role - bytes),
            .vnodes = member->vnodes,
            .weight = member->weight,
            .ring_state = member->ring_state,
            .choices = (const uint8_t *)strings + ((const char *)member->choices - bytes),
            .choices_bytes = member->choices_bytes};
    }
}

static void copy_tokens(const struct ring_spec *spec, struct henge_ring_token *tokens_out) {
    for (uint32_t i = 0; spec->kind == SPEC_TOKENS && i < spec->count; i++) {
        for (uint32_t k = 0; k < spec->members[i].vnodes; k++) {
            *tokens_out++ = (struct henge_ring_token){
                member_listed_token(&spec->members[i], k) << POINT_SLOT_BITS, i};
        }
    }
}

/* Returns NULL if out of memory. */
static struct spec_copy *copy_of(struct memory *memory, const struct ring_spec *spec,
                                 const void *bytes, size_t size) {
    const size_t tokens_count = tokens_of(spec), cells = (size_t)spec->partitions * spec->replicas;
    const size_t block_bytes =
        sizeof(struct spec_copy) + spec->count * sizeof(struct henge_ring_member) +
        tokens_count * sizeof(struct henge_ring_token) + 2 * cells * sizeof(uint16_t) + size;
    struct spec_copy *copy = memory_alloc(memory, block_bytes, HENGE_MEMORY_RING);
    if (copy == NULL) {
        return NULL;
    }
    struct henge_ring_token *tokens = (void *)(copy->members + spec->count);
    uint16_t *tables = (void *)(tokens + tokens_count);
    copy_members(spec, bytes, memcpy(tables + 2 * cells, bytes, size), copy->members);
    copy_tokens(spec, tokens);
    for (size_t i = 0; i < cells; i++) {
        tables[i] = ring_spec_cell(spec, HENGE_RING_CURRENT, i);
        tables[cells + i] = ring_spec_cell(spec, HENGE_RING_NEXT, i);
    }
    const bool has_next = spec->tables[HENGE_RING_NEXT] != spec->tables[HENGE_RING_CURRENT];
    copy->block_bytes = block_bytes;
    copy->spec = (struct henge_ring_spec){.size_bytes = sizeof(copy->spec),
                                          .members = copy->members,
                                          .members_count = spec->count,
                                          .tokens = tokens_count > 0 ? tokens : NULL,
                                          .tokens_count = tokens_count,
                                          .table = cells > 0 ? tables : NULL,
                                          .next_table = has_next ? tables + cells : NULL,
                                          .partitions = spec->partitions,
                                          .replicas = spec->replicas,
                                          .has_own_hash = spec->has_own_hash};
    return copy;
}

enum henge_status ring_spec_copy(const void *bytes, size_t size,
                                 struct henge_ring_spec **spec_out) {
    struct memory memory;
    struct ring_spec spec;
    memory_init(&memory, NULL);
    const enum henge_status status = ring_spec_read(&memory, bytes, size, &spec);
    if (status != HENGE_OK) {
        return status;
    }
    struct spec_copy *copy = copy_of(&memory, &spec, bytes, size);
    ring_spec_release(&memory, &spec);
    if (copy == NULL) {
        return HENGE_NO_MEMORY;
    }
    *spec_out = &copy->spec;
    return HENGE_OK;
}

void henge_ring_spec_destroy(struct henge_ring_spec *spec) {
    struct spec_copy *copy = (struct spec_copy *)spec;
    if (copy != NULL) {
        struct memory memory;
        memory_init(&memory, NULL);
        memory_release(&memory, copy, copy->block_bytes, HENGE_MEMORY_RING);
    }
}
