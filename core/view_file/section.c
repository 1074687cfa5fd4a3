/* core/view_file/section.c - see section.h. */
#include "core/view_file/section.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "ring/save.h"

/* Members. */

static size_t slots_bytes(uint32_t slots, uint32_t members) {
    return sizeof(struct view_slots) + ((size_t)slots + members) * sizeof(uint16_t);
}

static enum henge_status decode_member(struct record_pool *pool, struct bytes_reader *reader,
                                       struct view_member *member) {
    struct record_fields fields;
    member->shown_slot = bytes_get_u16(reader);
    const uint64_t generation = bytes_get_u64(reader);
    const uint8_t *encoded = reader->at;
    if (!record_decode(reader, &fields) || member->shown_slot >= VIEW_FILE_SLOTS_MAX) {
        return HENGE_CORRUPT;
    }
    struct record *record =
        record_pool_get_decoded(pool, &fields, encoded, (size_t)(reader->at - encoded));
    member->record = record;
    if (record != NULL && record->held_generation != generation) {
        member->record = record_pool_get_later(pool, record, generation);
        record_release(pool, record);
    }
    return member->record != NULL ? HENGE_OK : HENGE_NO_MEMORY;
}

/* The shown slots must be distinct. A member's index serves as its local slot. */
static enum henge_status index_members(struct memory *memory, struct view_section *section) {
    const uint32_t count = section->members_count;
    uint32_t end = 0;
    for (uint32_t i = 0; i < count; i++) {
        end = max_of(end, section->members[i].shown_slot + 1U);
    }
    struct view_slots *slots =
        memory_alloc_zeroed(memory, slots_bytes(end, count), HENGE_MEMORY_MEMBER);
    if (slots == NULL) {
        return HENGE_NO_MEMORY;
    }
    section->slots = slots;
    slots->slots = end;
    slots->count = count;
    slots->local_slots = slots->index_by_slot + end;
    for (uint32_t i = 0; i < count; i++) {
        struct view_member *member = &section->members[i];
        if (slots->index_by_slot[member->shown_slot] != 0) {
            return HENGE_CORRUPT;
        }
        slots->index_by_slot[member->shown_slot] = (uint16_t)(i + 1);
        slots->local_slots[i] = (uint16_t)i;
    }
    return HENGE_OK;
}

static enum henge_status decode_members(struct record_pool *pool, struct bytes_reader *reader,
                                        uint32_t count, struct view_section *section) {
    struct view_member *members =
        memory_alloc_array(pool->memory, count, sizeof(*members), HENGE_MEMORY_MEMBER);
    if (members == NULL) {
        return HENGE_NO_MEMORY;
    }
    section->members = members;
    section->members_count = count;
    for (uint32_t i = 0; i < count; i++) {
        const enum henge_status status = decode_member(pool, reader, &members[i]);
        if (status != HENGE_OK) {
            return status;
        }
        if (i > 0 && strcmp(members[i - 1].record->name, members[i].record->name) >= 0) {
            return HENGE_CORRUPT;
        }
    }
    return bytes_left(reader) == 0 ? index_members(pool->memory, section) : HENGE_CORRUPT;
}

static void members_free(struct record_pool *pool, struct view_section *section) {
    for (uint32_t i = 0; i < section->members_count; i++) {
        record_release(pool, section->members[i].record);
    }
    memory_release(pool->memory, section->members,
                   section->members_count * sizeof(*section->members), HENGE_MEMORY_MEMBER);
    if (section->slots != NULL) {
        memory_release(pool->memory, section->slots,
                       slots_bytes(section->slots->slots, section->members_count),
                       HENGE_MEMORY_MEMBER);
    }
}

/* The topology. */

static enum henge_status index_roster(struct memory *memory, struct bytes_reader slots,
                                      struct view_topology *topology) {
    const uint32_t count = topology->record.members_count;
    if (bytes_left(&slots) != count * sizeof(uint16_t)) {
        return HENGE_CORRUPT;
    }
    topology->slots = memory_alloc_array(memory, count, sizeof(uint16_t), HENGE_MEMORY_RING);
    if (topology->slots == NULL) {
        return HENGE_NO_MEMORY;
    }
    for (uint32_t i = 0; i < count; i++) {
        topology->slots[i] = bytes_get_u16(&slots);
        if (topology->slots[i] >= VIEW_FILE_SLOTS_MAX) {
            return HENGE_CORRUPT;
        }
    }
    return primary_table_init(&topology->primaries, memory, &topology->record, topology->slots)
               ? HENGE_OK
               : HENGE_NO_MEMORY;
}

static enum henge_status decode_topology(struct record_pool *pool, struct bytes_reader *reader,
                                         struct view_section *section) {
    const size_t slots_size = bytes_get_u16(reader) * sizeof(uint16_t);
    const uint8_t *slots = bytes_get(reader, slots_size);
    if (reader->failed) {
        return HENGE_CORRUPT;
    }
    struct view_topology *topology =
        memory_alloc_zeroed(pool->memory, sizeof(*topology), HENGE_MEMORY_RING);
    if (topology == NULL) {
        return HENGE_NO_MEMORY;
    }
    section->topology = topology;
    /* Only gossip needs the blob's cluster ID and epoch. */
    topology->blob = topology_blob_get(pool, 0, 0, reader->at, bytes_left(reader));
    if (topology->blob == NULL) {
        return HENGE_NO_MEMORY;
    }
    const enum henge_status status = topology_record_decode(
        pool->memory, topology->blob->bytes, topology->blob->size, &topology->record);
    return status == HENGE_OK
               ? index_roster(pool->memory, bytes_reader_of(slots, slots_size), topology)
               : status;
}

static void topology_free(struct memory *memory, struct view_topology *topology) {
    if (topology == NULL) {
        return;
    }
    primary_table_deinit(&topology->primaries, memory);
    memory_release(memory, topology->slots, topology->record.members_count * sizeof(uint16_t),
                   HENGE_MEMORY_RING);
    topology_record_release(memory, &topology->record);
    topology_blob_release(topology->blob);
    memory_release(memory, topology, sizeof(*topology), HENGE_MEMORY_RING);
}

/* Any section. */

static struct view_section *section_create(struct memory *memory, struct section_id id) {
    struct view_section *section = memory_alloc(memory, sizeof(*section), HENGE_MEMORY_CORE);
    if (section != NULL) {
        *section = (struct view_section){.id = id, .references = 1};
    }
    return section;
}

enum henge_status view_section_decode(struct record_pool *pool,
                                      const struct view_file_header *header, size_t index,
                                      const uint8_t *bytes, struct view_section **section_out) {
    const struct section_id id = header->sections[index];
    struct bytes_reader reader = bytes_reader_of(bytes, id.size);
    struct view_section *section = section_create(pool->memory, id);
    *section_out = section;
    if (section == NULL) {
        return HENGE_NO_MEMORY;
    }
    if (hash64(bytes, id.size) != id.hash) {
        return HENGE_CORRUPT;
    }
    if (index == SECTION_MEMBERS) {
        return decode_members(pool, &reader, header->members_count, section);
    }
    if (index == SECTION_TOPOLOGY) {
        return decode_topology(pool, &reader, section);
    }
    const char *role = bytes_get_text(&reader, sizeof(section->role));
    memcpy(section->role, role, strlen(role) + 1);
    return ring_load_with_slots(pool->memory, &reader, &section->ring);
}

struct view_section *view_section_create_empty(struct record_pool *pool) {
    const struct ring_parameters parameters = {0};
    struct view_section *section = section_create(pool->memory, (struct section_id){0});
    if (section == NULL || index_members(pool->memory, section) != HENGE_OK ||
        ring_build(pool->memory, &parameters, NULL, 0, &section->ring) != HENGE_OK) {
        view_section_release(pool, section);
        return NULL;
    }
    return section;
}

void view_section_release(struct record_pool *pool, struct view_section *section) {
    if (section != NULL && --section->references == 0) {
        members_free(pool, section);
        topology_free(pool->memory, section->topology);
        ring_destroy(pool->memory, section->ring);
        memory_release(pool->memory, section, sizeof(*section), HENGE_MEMORY_CORE);
    }
}
