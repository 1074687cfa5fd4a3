/* core/view_file/image.c - see image.h. section.c and snapshot.c decode what this file encodes. */
#include "core/view_file/image.h"
#include "base/hash.h"
#include "core/node/views/view.h"
#include "core/view_file/extension.h"
#include "ring/save.h"

/* Discards the contents. Returns false if out of memory. */
static bool part_resize(struct memory *memory, struct image_part *part, size_t size) {
    if (part->size != size) {
        memory_release(memory, part->bytes, part->size, HENGE_MEMORY_RING);
        part->bytes = size != 0 ? memory_alloc(memory, size, HENGE_MEMORY_RING) : NULL;
        part->size = part->bytes != NULL ? size : 0;
    }
    return part->size == size;
}

/* The writer has failed if out of memory. */
static struct bytes_writer section_begin(struct view_image *image, size_t section) {
    struct image_part *part = &image->sections[section];
    const bool has_memory = part_resize(image->memory, part, image->header.sections[section].size);
    struct bytes_writer writer = bytes_writer_of(part->bytes, part->size);
    writer.failed = !has_memory;
    return writer;
}

static bool section_end(struct view_image *image, size_t section,
                        const struct bytes_writer *writer) {
    if (writer->failed) {
        return false;
    }
    ASSERT(bytes_available(writer) == 0);
    const size_t size = bytes_written(writer);
    image->header.sections[section].hash = size != 0 ? hash64(writer->start, size) : 0;
    return true;
}

/* Returns NULL if the file omits this ring. */
static const struct henge_ring *ring_at(const struct henge_view *view, size_t index,
                                        const char **role_out) {
    const struct role_rings all = {.role = "", .current = view->ring, .next = view->ring_next};
    const struct role_rings *pair = index < 2 ? &all : &view->role_rings[index / 2 - 1];
    const bool is_next = index % 2 == HENGE_RING_NEXT;
    *role_out = pair->role;
    if (pair->current == NULL || (is_next && pair->next == pair->current)) {
        return NULL;
    }
    return is_next ? pair->next->ring : pair->current->ring;
}

static void measure(const struct henge_view *view, struct section_id *sections) {
    sections[SECTION_MEMBERS].size = 0;
    for (size_t i = 0; i < view->count; i++) {
        sections[SECTION_MEMBERS].size += 2U + 8 + view_member_at(view, i)->record->encoded_bytes;
    }
    const struct view_topology *topology = view->topology;
    sections[SECTION_TOPOLOGY].size =
        topology != NULL ? 2 + 2 * topology->record.members_count + (uint32_t)topology->blob->size
                         : 0;
    for (size_t i = 0; i < VIEW_FILE_RINGS; i++) {
        const char *role;
        const struct henge_ring *ring = ring_at(view, i, &role);
        sections[SECTION_RINGS + i].size =
            ring != NULL ? (uint32_t)(strlen(role) + 1 + ring_saved_with_slots_bytes(ring)) : 0;
    }
}

static bool encode_members(struct view_image *image, const struct henge_view *view) {
    struct bytes_writer writer = section_begin(image, SECTION_MEMBERS);
    for (size_t i = 0; i < view->count; i++) {
        const struct record *record = view_member_at(view, i)->record;
        bytes_put_u16(&writer, view_member_at(view, i)->shown_slot);
        bytes_put_u64(&writer, record->held_generation);
        bytes_put(&writer, record->encoded, record->encoded_bytes);
    }
    return section_end(image, SECTION_MEMBERS, &writer);
}

static bool encode_topology(struct view_image *image, const struct view_topology *topology) {
    struct bytes_writer writer = section_begin(image, SECTION_TOPOLOGY);
    if (topology != NULL) {
        bytes_put_u16(&writer, (uint16_t)topology->record.members_count);
        for (uint32_t i = 0; i < topology->record.members_count; i++) {
            bytes_put_u16(&writer, topology->slots[i]);
        }
        bytes_put(&writer, topology->blob->bytes, topology->blob->size);
    }
    return section_end(image, SECTION_TOPOLOGY, &writer);
}

static bool encode_ring(struct view_image *image, const struct henge_view *view, size_t index) {
    const char *role;
    const struct henge_ring *ring = ring_at(view, index, &role);
    const uint64_t id = ring != NULL ? ring_fingerprint_with_slots(ring) : 0;
    if (id != 0 && id == image->ring_ids[index]) {
        return true;
    }
    struct bytes_writer writer = section_begin(image, SECTION_RINGS + index);
    if (ring != NULL) {
        bytes_put(&writer, role, strlen(role) + 1);
        ring_save_with_slots(image->memory, ring, &writer);
    }
    image->ring_ids[index] = writer.failed ? 0 : id;
    return section_end(image, SECTION_RINGS + index, &writer);
}

static enum henge_status encode_sections(struct view_image *image, const struct henge_view *view) {
    struct view_file_header *header = &image->header;
    header->members_count = view->count;
    header->installed_version = view->ring->installed_version;
    measure(view, header->sections);
    if (view_file_offset(header, VIEW_FILE_SECTIONS) > HENGE_VIEW_FILE_BYTES_MAX) {
        return HENGE_FULL;
    }
    bool has_memory =
        part_resize(image->memory, &image->state, view_state_bytes(view->count)) &&
        part_resize(image->memory, &image->extension, view_extension_capacity(view)) &&
        encode_members(image, view) && encode_topology(image, view->topology);
    for (size_t i = 0; has_memory && i < VIEW_FILE_RINGS; i++) {
        has_memory = encode_ring(image, view, i);
    }
    view_file_header_encode(header, image->header_bytes);
    return has_memory ? HENGE_OK : HENGE_NO_MEMORY;
}

static void encode_member_state(const struct henge_view *view, size_t index,
                                struct bytes_writer *writer) {
    const struct view_member *member = view_member_at(view, index);
    const enum slot_state routing = ring_slot_state(view->live_status->up, member->shown_slot);
    const uint64_t live = live_status_read(view->live_status, view_local_slot(view, index)).state;
    /* If the member has restarted since this view, the view's address for it is not up. */
    const bool is_current = live_status_is_of(live, member->record->held_generation);
    bytes_put_u8(writer, !is_current || (routing & RING_SLOT_ALIVE_MASK) == 0 ? VIEW_FILE_DOWN
                         : (routing & SLOT_SERVING) != 0                      ? VIEW_FILE_SERVING
                                                         : VIEW_FILE_NOT_SERVING);
    bytes_put_u8(writer, is_current ? live_status_status(live) : member->status);
    bytes_put_u32(writer, is_current ? live_status_version(live) : member->version);
}

enum henge_status view_image_update(struct view_image *image, const struct henge_view *view) {
    if (image->view_number != view->number) {
        const enum henge_status status = encode_sections(image, view);
        image->view_number = status == HENGE_OK ? view->number : 0;
        if (status != HENGE_OK) {
            return status;
        }
    }
    struct bytes_writer writer = bytes_writer_of(image->state.bytes + VIEW_STATE_HEARTBEAT_BYTES,
                                                 image->state.size - VIEW_STATE_HEARTBEAT_BYTES);
    bytes_put_u8(&writer, view->is_ring_pending);
    bytes_put_u64(&writer, view->fingerprint);
    for (size_t i = 0; i < view->count; i++) {
        encode_member_state(view, i, &writer);
    }
    image->extension_size = view_extension_encode(view, image->fault, image->extension.bytes);
    return HENGE_OK;
}

void view_image_deinit(struct view_image *image) {
    (void)part_resize(image->memory, &image->state, 0);
    (void)part_resize(image->memory, &image->extension, 0);
    for (size_t i = 0; i < VIEW_FILE_SECTIONS; i++) {
        (void)part_resize(image->memory, &image->sections[i], 0);
    }
}
