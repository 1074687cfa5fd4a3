/* core/managed/record/topology_ring.c - builds the rings of a topology record. */
#include "base/hash.h"
#include "ring/ring_internal.h"
#include "core/managed/record/topology_record.h"
#include <string.h>

static const char *label_of(const char *label) {
    return label != NULL ? label : "";
}

struct ring_member topology_ring_member(const struct topology_member *member,
                                        enum henge_ring_which which) {
    return (struct ring_member){.name = member->name,
                                .token_name = member->token_name,
                                .zone = label_of(member->zone),
                                .region = label_of(member->region),
                                .role = label_of(member->role),
                                .vnodes = member->vnodes,
                                .weight = topology_member_weight(member, which),
                                .ring_state = HENGE_RING_ACTIVE,
                                .choices_bytes = member->choices_bytes,
                                .choices = member->choices};
}

uint64_t topology_record_points(const struct topology_record *record) {
    uint64_t current = 0, next = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        current += (uint64_t)record->members[i].vnodes * record->members[i].weight;
        next += (uint64_t)record->members[i].vnodes * record->members[i].next_weight;
    }
    if (record->is_partitioned) {
        return topology_record_is_converting(record) ? current : 0;
    }
    return current > next ? current : next;
}

uint64_t topology_record_table_hash(const struct topology_record *record,
                                    enum henge_ring_which which) {
    const struct topology_table *table = &record->tables[which];
    if (table->partitions == 0) {
        return 0;
    }
    uint64_t hash =
        hash64(table->ids, (size_t)table->partitions * table->width * sizeof(*table->ids));
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        hash =
            topology_member_weight(member, which) != 0 ? hash64_pair(hash, member->table_id) : hash;
    }
    return hash64_pair(hash, table->width) | 1;
}

bool topology_record_partitions(struct memory *memory, const struct topology_record *record,
                                enum henge_ring_which which, const uint16_t *slots,
                                struct ring_partitions *partitions_out) {
    const struct topology_table *table = &record->tables[which];
    *partitions_out = (struct ring_partitions){0};
    if (table->partitions == 0) {
        return true;
    }
    size_t ids_count = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const size_t id = record->members[i].table_id;
        ids_count = id < ids_count ? ids_count : id + 1;
    }
    const size_t count = (size_t)table->partitions * table->width;
    uint16_t *slot_of_id = memory_alloc(memory, ids_count * sizeof(uint16_t), HENGE_MEMORY_RING);
    uint16_t *owners = slot_of_id == NULL
                           ? NULL
                           : memory_alloc(memory, count * sizeof(uint16_t), HENGE_MEMORY_RING);
    if (owners != NULL) {
        for (uint32_t i = 0; i < record->members_count; i++) {
            slot_of_id[record->members[i].table_id] = slots != NULL ? slots[i] : (uint16_t)i;
        }
        for (size_t i = 0; i < count; i++) {
            owners[i] = slot_of_id[table->ids[i]];
        }
        *partitions_out =
            (struct ring_partitions){.slots = owners,
                                     .count = table->partitions,
                                     .width = table->width,
                                     .hash = topology_record_table_hash(record, which)};
    }
    memory_release(memory, slot_of_id, ids_count * sizeof(uint16_t), HENGE_MEMORY_RING);
    return owners != NULL;
}

struct henge_ring *topology_record_ring(struct memory *memory, const struct topology_record *record,
                                        const uint8_t salt[16], enum henge_ring_which which) {
    const size_t members_bytes = record->members_count * sizeof(struct ring_member);
    struct ring_member *members = memory_alloc(memory, members_bytes, HENGE_MEMORY_RING);
    if (members == NULL) {
        return NULL;
    }
    size_t count = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        members[count] = topology_ring_member(&record->members[i], which);
        members[count].slot = (uint16_t)i;
        count += members[count].weight > 0;
    }
    struct ring_parameters parameters = {.version = record->rings_epoch,
                                         .has_even_zones = record->has_even_zones};
    memcpy(parameters.salt, salt, sizeof(parameters.salt));
    struct henge_ring *ring = NULL;
    struct ring_partitions partitions;
    enum henge_status status = HENGE_NO_MEMORY;
    if (topology_record_partitions(memory, record, which, NULL, &partitions)) {
        parameters.partitions = partitions.count != 0 ? &partitions : NULL;
        status = ring_build(memory, &parameters, members, count, &ring);
        ring_partitions_release(memory, &partitions);
    }
    memory_release(memory, members, members_bytes, HENGE_MEMORY_RING);
    return status == HENGE_OK ? ring : NULL;
}
