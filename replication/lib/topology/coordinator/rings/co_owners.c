/* replication/lib/topology/coordinator/rings/co_owners.c - see co_owners.h. */
#include "replication/lib/topology/coordinator/rings/co_owners.h"
#include "base/hash.h"
#include "core/managed/record/range_walk.h"

static void release_array(struct memory *memory, void *array, size_t count, size_t size) {
    memory_release(memory, array, count * size, HENGE_MEMORY_RING);
}

/* Every array has a spare entry, so that none is empty. */
void co_owners_release(struct co_owners *index, struct memory *memory) {
    const size_t members = index->members_count + (size_t)1;
    release_array(memory, index->starts, members, sizeof(*index->starts));
    release_array(memory, index->rows, (size_t)index->rows_count * index->width + 1,
                  sizeof(*index->rows));
    release_array(memory, index->group, members, sizeof(*index->group));
    release_array(memory, index->places, members, sizeof(*index->places));
    release_array(memory, index->states, members, sizeof(*index->states));
    *index = (struct co_owners){0};
}

/* Leaves starts[i] at the end of member i's rows. */
static void count_rows(struct co_owners *index, const struct record_rings *rings) {
    struct range_walk walk;
    struct owned_range range;
    range_walk_begin(&walk, rings, NULL);
    while (range_walk_next(&walk, &range)) {
        const struct owner_list *owners = &range.owners[HENGE_RING_CURRENT];
        index->width = owners->count > index->width ? owners->count : index->width;
        for (uint32_t i = 0; i < owners->count; i++) {
            index->starts[owners->indexes[i]]++;
        }
    }
    for (uint32_t i = 0; i <= index->members_count; i++) {
        index->rows_count += index->starts[i];
        index->starts[i] = index->rows_count;
    }
}

/* Fills each member's rows backward, which moves starts[i] to their beginning. A range with fewer
 * owners than the others is padded with HENGE_NO_SLOT. */
static void fill_rows(struct co_owners *index, const struct record_rings *rings) {
    struct range_walk walk;
    struct owned_range range;
    range_walk_begin(&walk, rings, NULL);
    while (range_walk_next(&walk, &range)) {
        const struct owner_list *owners = &range.owners[HENGE_RING_CURRENT];
        for (uint32_t i = 0; i < owners->count; i++) {
            uint16_t *row =
                &index->rows[(size_t)--index->starts[owners->indexes[i]] * index->width];
            for (uint32_t j = 0; j < index->width; j++) {
                row[j] = j < owners->count ? owners->indexes[j] : (uint16_t)HENGE_NO_SLOT;
            }
        }
    }
}

static bool build(struct co_owners *index, struct memory *memory,
                  const struct record_rings *rings) {
    const size_t members = rings->record->members_count + (size_t)1;
    index->members_count = rings->record->members_count;
    index->starts = memory_alloc_array(memory, members, sizeof(*index->starts), HENGE_MEMORY_RING);
    index->group = memory_alloc_array(memory, members, sizeof(*index->group), HENGE_MEMORY_RING);
    index->places = memory_alloc_array(memory, members, sizeof(*index->places), HENGE_MEMORY_RING);
    index->states = memory_alloc_array(memory, members, sizeof(*index->states), HENGE_MEMORY_RING);
    if (index->starts == NULL || index->group == NULL || index->places == NULL ||
        index->states == NULL) {
        return false;
    }
    count_rows(index, rings);
    index->rows = memory_alloc_array(memory, (size_t)index->rows_count * index->width + 1,
                                     sizeof(*index->rows), HENGE_MEMORY_RING);
    if (index->rows != NULL) {
        fill_rows(index, rings);
    }
    return index->rows != NULL;
}

static uint64_t digest_of(const struct topology_record *record) {
    uint64_t digest =
        hash64_pair(record->cluster_id, topology_record_table_hash(record, HENGE_RING_CURRENT));
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct ring_member member =
            topology_ring_member(&record->members[i], HENGE_RING_CURRENT);
        digest = hash64_pair(digest, ring_member_hash(&member));
    }
    return digest;
}

bool co_owners_follow(struct co_owners *index, const struct survey *survey,
                      const struct topology_record *record) {
    const bool may_be_current =
        index->rows != NULL && index->members_count == record->members_count;
    if (may_be_current && index->epoch == record->epoch) {
        return true;
    }
    const uint64_t digest = digest_of(record);
    if (!may_be_current || index->digest != digest) {
        co_owners_release(index, survey->memory);
        struct henge_ring *ring =
            topology_record_ring(survey->memory, record, survey->cluster->salt, HENGE_RING_CURRENT);
        const bool is_built =
            ring != NULL &&
            build(index, survey->memory, &(struct record_rings){.record = record, .current = ring});
        ring_destroy(survey->memory, ring);
        if (!is_built) {
            return false;
        }
    }
    index->epoch = record->epoch;
    index->digest = digest;
    return true;
}

struct owner_list co_owners_range(const struct co_owners *index, uint32_t member, uint32_t range) {
    const uint16_t *row = &index->rows[(size_t)(index->starts[member] + range) * index->width];
    struct owner_list owners = {0};
    for (; owners.count < index->width && row[owners.count] != HENGE_NO_SLOT; owners.count++) {
        owners.indexes[owners.count] = row[owners.count];
    }
    return owners;
}

/* `group` and `places` form a sparse set, which needs no clearing (Briggs and Torczon, "An
 * Efficient Representation for Sparse Sets", 1993). */
static void group_add(struct co_owners *index, struct owner_group *group, uint16_t member) {
    const uint16_t place = index->places[member];
    if (place >= group->count || index->group[place] != member) {
        index->places[member] = (uint16_t)group->count;
        index->group[group->count++] = member;
    }
}

struct owner_group co_owners_group(struct co_owners *index, uint32_t member) {
    struct owner_group group = {.members = index->group,
                                .ranges_count = index->starts[member + 1] - index->starts[member],
                                .states = index->states};
    group_add(index, &group, (uint16_t)member);
    for (uint32_t range = 0; range < group.ranges_count; range++) {
        const struct owner_list owners = co_owners_range(index, member, range);
        for (uint32_t i = 0; i < owners.count; i++) {
            group_add(index, &group, owners.indexes[i]);
        }
    }
    return group;
}
