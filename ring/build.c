/* ring/build.c - builds a ring from members.
 *
 * A build validates and allocates everything first. It then fills the per-slot tables (owners.c),
 * the sorted points (tokens.c, points.c) and the cells (cells.c). */
#include "ring/ring_internal.h"
#include "base/memory_huge.h"
#include <string.h>

enum { NAME_STEP_BYTES = 16 };

static bool are_names_valid(const struct ring_members *members) {
    for (size_t i = 0; i < members->count; i++) {
        if (!member_name_fits(members->all[i].name)) {
            return false;
        }
    }
    return true;
}

static size_t name_bytes_for(const struct ring_members *members) {
    size_t longest = 0;
    for (size_t i = 0; i < members->count; i++) {
        const size_t length = strlen(members->all[i].name);
        longest = length > longest ? length : longest;
    }
    return (longest / NAME_STEP_BYTES + 1) * NAME_STEP_BYTES;
}

static void fill_points(struct henge_ring *ring, const struct ring_parameters *parameters,
                        const struct ring_members *members, uint64_t *scratch) {
    uint64_t *next = ring->points;
    for (size_t i = 0; i < members->count; i++) {
        member_points_fill(parameters, &members->all[i], next);
        next += member_points(&members->all[i]);
    }
    points_sort(ring->points, scratch, members->points_count);
}

static enum henge_status fill(struct memory *memory, struct henge_ring *ring,
                              const struct ring_parameters *parameters,
                              const struct ring_members *members, uint64_t *scratch) {
    const enum henge_status status = owners_fill(memory, ring, members);
    if (status != HENGE_OK) {
        return status;
    }
    fill_points(ring, parameters, members, scratch);
    if (!points_order_ties(ring, ring->points, ring->points_count)) {
        return HENGE_INVALID; /* duplicate names leave the order undefined */
    }
    cells_fill(ring);
    return HENGE_OK;
}

static enum henge_status build_of_tokens(struct memory *memory,
                                         const struct ring_parameters *parameters,
                                         struct ring_members members,
                                         struct henge_ring **ring_out) {
    const size_t index_bytes = members.slots_count * sizeof(*members.index_of_slot);
    const size_t scratch_bytes = members.points_count * sizeof(uint64_t);
    members.index_of_slot = memory_alloc(memory, index_bytes, HENGE_MEMORY_RING);
    uint64_t *scratch = memory_alloc(memory, scratch_bytes, HENGE_MEMORY_RING);
    struct henge_ring *ring = ring_allocate(memory, members.slots_count, members.points_count,
                                            name_bytes_for(&members), parameters->is_compact);
    enum henge_status status = HENGE_NO_MEMORY;
    if (members.index_of_slot != NULL && scratch != NULL && ring != NULL) {
        status = members_index(&members);
    }
    if (status == HENGE_OK) {
        status = fill(memory, ring, parameters, &members, scratch);
    }
    memory_release(memory, scratch, scratch_bytes, HENGE_MEMORY_RING);
    memory_release(memory, members.index_of_slot, index_bytes, HENGE_MEMORY_RING);
    *ring_out = ring;
    return status;
}

/* Leaves a point only to those members that own a partition, so that owners_fill skips the rest. */
static enum henge_status keep_owners(const struct ring_partitions *table,
                                     const struct ring_members *members, struct ring_member *kept) {
    for (size_t i = 0; i < members->count; i++) {
        kept[i] = members->all[i];
        kept[i].hash = member_hash(&kept[i]);
        kept[i].ring_state = HENGE_RING_ACTIVE;
        kept[i].vnodes = 1;
        kept[i].weight = 0;
    }
    for (size_t i = 0; i < (size_t)table->count * table->width; i++) {
        const uint16_t slot = table->slots[i];
        if (slot >= members->slots_count || members->index_of_slot[slot] == NO_MEMBER) {
            return HENGE_INVALID;
        }
        kept[members->index_of_slot[slot]].weight = 1;
    }
    return HENGE_OK;
}

static enum henge_status build_of_partitions(struct memory *memory,
                                             const struct ring_partitions *table,
                                             struct ring_members members,
                                             struct henge_ring **ring_out) {
    const size_t index_bytes = members.slots_count * sizeof(*members.index_of_slot);
    const size_t kept_bytes = members.count * sizeof(struct ring_member);
    members.index_of_slot = memory_alloc(memory, index_bytes, HENGE_MEMORY_RING);
    struct ring_member *kept = memory_alloc(memory, kept_bytes, HENGE_MEMORY_RING);
    struct henge_ring *ring =
        partitioned_allocate(memory, table, members.slots_count, name_bytes_for(&members));
    enum henge_status status = HENGE_NO_MEMORY;
    if (members.index_of_slot != NULL && kept != NULL && ring != NULL) {
        status = members_index(&members);
    }
    status = status == HENGE_OK ? keep_owners(table, &members, kept) : status;
    members.all = kept;
    status = status == HENGE_OK ? owners_fill(memory, ring, &members) : status;
    if (status == HENGE_OK) {
        partitioned_fill(ring, table);
    }
    memory_release(memory, kept, kept_bytes, HENGE_MEMORY_RING);
    memory_release(memory, members.index_of_slot, index_bytes, HENGE_MEMORY_RING);
    *ring_out = ring;
    return status;
}

enum henge_status ring_build(struct memory *memory, const struct ring_parameters *parameters,
                             const struct ring_member *all, size_t count,
                             struct henge_ring **ring_out) {
    struct ring_members members;
    if (members_measure(all, count, &members) != HENGE_OK || !are_names_valid(&members)) {
        return HENGE_INVALID;
    }
    struct henge_ring *ring = NULL;
    const enum henge_status status =
        parameters->partitions != NULL
            ? build_of_partitions(memory, parameters->partitions, members, &ring)
            : build_of_tokens(memory, parameters, members, &ring);
    if (status != HENGE_OK) {
        ring_destroy(memory, ring);
        return status;
    }
    ring->fingerprint = ring_fingerprint_of(parameters, all, count);
    ring_adopt_parameters(ring, parameters);
    *ring_out = ring;
    return HENGE_OK;
}

struct henge_ring *ring_share(struct memory *memory, const struct henge_ring *ring,
                              const struct ring_parameters *parameters) {
    struct henge_ring *other =
        memory_alloc_huge(memory, sizeof(*other), RING_ALIGNMENT, HENGE_MEMORY_RING);
    if (other != NULL) {
        *other = *ring;
        other->block_bytes = sizeof(*other);
        other->up_by_slot = parameters->up_by_slot;
        other->version = parameters->version;
    }
    return other;
}

void ring_destroy(struct memory *memory, struct henge_ring *ring) {
    if (ring != NULL) {
        memory_release_huge(memory, ring, ring->block_bytes, HENGE_MEMORY_RING);
    }
}
