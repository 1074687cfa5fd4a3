/* ring/spec_plan.c - what an application can compute from a spec without a cluster: its rings, and
 * a table for other members. */
#include "ring/partitions.h"
#include "ring/ring_internal.h"
#include "ring/spec.h"
#include <stdio.h>
#include <string.h>

/* `spec` is the decoded form of `given`. */
static enum henge_status build(struct memory *memory, const struct henge_ring_parameters *own,
                               const struct henge_ring_spec *given, struct ring_spec *spec,
                               struct henge_ring **ring_out) {
    struct ring_partitions partitions[2];
    for (uint32_t i = 0; i < spec->count; i++) {
        const char *name = ring_caller_member(given->members, i).name;
        spec->members[ring_spec_rank_of(spec, name)].slot = (uint16_t)i;
    }
    enum henge_status status = HENGE_NO_MEMORY;
    if (ring_spec_place(memory, spec, partitions)) {
        struct ring_parameters parameters = ring_parameters_of(own);
        parameters.is_imported = spec->is_imported;
        parameters.has_own_hash = spec->has_own_hash;
        parameters.partitions = spec->kind == SPEC_TABLE ? &partitions[own->which] : NULL;
        const size_t count = ring_members_select(own->which, spec->members, spec->count);
        status = ring_build(memory, &parameters, spec->members, count, ring_out);
    }
    ring_partitions_release(memory, &partitions[HENGE_RING_CURRENT]);
    ring_partitions_release(memory, &partitions[HENGE_RING_NEXT]);
    return status;
}

/* It takes the same way as an installed ring, through the encoding, so the two cannot differ. */
enum henge_status henge_ring_spec_build(const struct henge_ring_parameters *parameters,
                                        const struct henge_ring_spec *spec,
                                        struct henge_ring **ring_out, char *reason_out,
                                        size_t reason_bytes) {
    const size_t capacity = reason_out != NULL ? reason_bytes : 0;
    struct henge_ring_parameters own;
    struct memory memory;
    struct ring_spec decoded;
    uint8_t *bytes = NULL;
    size_t size = 0;
    if (!ring_caller_parameters(parameters, &own)) {
        snprintf(reason_out, capacity, "the parameters have an unknown size or field");
        return HENGE_INVALID;
    }
    memory_init(&memory, own.allocator);
    enum henge_status status = ring_spec_write(&memory, spec, &bytes, &size, reason_out, capacity);
    if (status != HENGE_OK) {
        return status;
    }
    status = ring_spec_read(&memory, bytes, size, &decoded);
    if (status == HENGE_OK) {
        status = build(&memory, &own, spec, &decoded, ring_out);
        ring_spec_release(&memory, &decoded);
    }
    memory_release(&memory, bytes, size, HENGE_MEMORY_RING);
    if (status == HENGE_OK) {
        (*ring_out)->own_allocator = memory.allocator;
    } else {
        snprintf(reason_out, capacity, "%s", henge_status_text(status));
    }
    return status;
}

static bool can_assign(const struct henge_ring_spec *spec, char *reason, size_t capacity) {
    size_t owners = 0;
    for (size_t i = 0; i < spec->members_count; i++) {
        owners += ring_caller_member(spec->members, i).weight > 0;
    }
    if (spec->partitions == 0) {
        snprintf(reason, capacity, "the ring has no partitions");
    } else if ((spec->partitions & (spec->partitions - 1)) != 0) {
        snprintf(reason, capacity,
                 "henge can balance only a power of two of partitions, and not %u; write the next "
                 "table yourself",
                 spec->partitions);
    } else if (owners < spec->replicas) {
        snprintf(reason, capacity,
                 "each partition needs %u owners, but only %zu members have a weight",
                 spec->replicas, owners);
    } else {
        return true;
    }
    return false;
}

/* Works on a copy, because the result may replace the spec's table, and only on success. */
static enum henge_status assign(struct memory *memory, const struct henge_ring_spec *spec,
                                uint16_t *table_out) {
    const size_t members_bytes = spec->members_count * sizeof(struct partition_member);
    const size_t table_bytes = (size_t)spec->partitions * spec->replicas * sizeof(*table_out);
    struct partition_member *members =
        memory_alloc(memory, members_bytes + table_bytes, HENGE_MEMORY_RING);
    if (members == NULL) {
        return HENGE_NO_MEMORY;
    }
    uint16_t *table = (void *)(members + spec->members_count);
    for (size_t i = 0; i < spec->members_count; i++) {
        const struct henge_ring_member member = ring_caller_member(spec->members, i);
        members[i] = (struct partition_member){.zone = member.zone, .weight = member.weight};
    }
    if (spec->table != NULL) {
        memcpy(table, spec->table, table_bytes);
    } else {
        static_assert(PARTITION_NO_OWNER == 0xffff, "can be written with memset");
        memset(table, 0xff, table_bytes);
    }
    const struct partition_layout layout = {.members = members,
                                            .members_count = (uint32_t)spec->members_count,
                                            .replicas = spec->replicas,
                                            .partitions = spec->partitions,
                                            .keeps_order = spec->table != NULL};
    const enum henge_status status = partitions_assign(memory, &layout, table);
    if (status == HENGE_OK) {
        memcpy(table_out, table, table_bytes);
    }
    memory_release(memory, members, members_bytes + table_bytes, HENGE_MEMORY_RING);
    return status;
}

enum henge_status henge_ring_spec_assign(const struct henge_ring_spec *given, uint16_t *table_out,
                                         char *reason_out, size_t reason_bytes) {
    const size_t capacity = reason_out != NULL ? reason_bytes : 0;
    struct henge_ring_spec spec;
    struct memory memory;
    if (!ring_spec_take(given, &spec, reason_out, capacity) ||
        !can_assign(&spec, reason_out, capacity)) {
        return HENGE_INVALID;
    }
    memory_init(&memory, NULL);
    const enum henge_status status = assign(&memory, &spec, table_out);
    if (status != HENGE_OK) {
        snprintf(reason_out, capacity, "%s", henge_status_text(status));
    }
    return status;
}
