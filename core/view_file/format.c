/* core/view_file/format.c - see format.h. */
#include "core/view_file/format.h"
#include "base/assert.h"
#include "base/hash.h"

enum { FORMAT = 1, CHECKED_BYTES = VIEW_FILE_HEADER_BYTES - VIEW_FILE_CHECKSUM_BYTES };

uint64_t view_file_publisher(uint64_t name_hash, const struct henge_address *address) {
    return hash64_seeded(address, sizeof(*address), name_hash);
}

void view_file_header_encode(struct view_file_header *header,
                             uint8_t bytes_out[VIEW_FILE_HEADER_BYTES]) {
    struct bytes_writer writer = bytes_writer_of(bytes_out, VIEW_FILE_HEADER_BYTES);
    bytes_put(&writer, VIEW_FILE_MAGIC, VIEW_FILE_MAGIC_BYTES);
    bytes_put_u32(&writer, FORMAT);
    bytes_put_u64(&writer, header->publisher);
    bytes_put_u64(&writer, header->installed_version);
    bytes_put_u32(&writer, header->members_count);
    for (size_t i = 0; i < VIEW_FILE_SECTIONS; i++) {
        bytes_put_u32(&writer, header->sections[i].size);
        bytes_put_u64(&writer, header->sections[i].hash);
    }
    ASSERT(bytes_written(&writer) == CHECKED_BYTES);
    header->checksum = hash64(bytes_out, CHECKED_BYTES);
    bytes_put_u64(&writer, header->checksum);
}

/* Each pair of rings needs its current ring, and the pairs have no gaps. */
static bool has_required_sections(const struct section_id *sections) {
    const struct section_id *rings = &sections[SECTION_RINGS];
    for (size_t i = 1; i < VIEW_FILE_RINGS; i++) {
        if (rings[i].size != 0 && rings[(i - 1) / 2 * 2].size == 0) {
            return false;
        }
    }
    return sections[SECTION_MEMBERS].size != 0 && rings[0].size != 0;
}

enum henge_status view_file_header_decode(const uint8_t bytes[VIEW_FILE_HEADER_BYTES],
                                          struct view_file_header *header_out) {
    struct bytes_reader reader = bytes_reader_of(bytes, VIEW_FILE_HEADER_BYTES);
    (void)bytes_get(&reader, VIEW_FILE_MAGIC_BYTES);
    const uint32_t format = bytes_get_u32(&reader);
    if (memcmp(bytes, VIEW_FILE_MAGIC, VIEW_FILE_MAGIC_BYTES) != 0 || format == 0) {
        return HENGE_CORRUPT;
    }
    if (format > FORMAT) {
        return HENGE_UNSUPPORTED;
    }
    header_out->publisher = bytes_get_u64(&reader);
    header_out->installed_version = bytes_get_u64(&reader);
    header_out->members_count = bytes_get_u32(&reader);
    for (size_t i = 0; i < VIEW_FILE_SECTIONS; i++) {
        header_out->sections[i].size = bytes_get_u32(&reader);
        header_out->sections[i].hash = bytes_get_u64(&reader);
    }
    header_out->checksum = bytes_get_u64(&reader);
    const bool is_valid = header_out->checksum == hash64(bytes, CHECKED_BYTES) &&
                          header_out->members_count <= VIEW_FILE_SLOTS_MAX &&
                          has_required_sections(header_out->sections);
    return is_valid ? HENGE_OK : HENGE_CORRUPT;
}

uint64_t view_file_offset(const struct view_file_header *header, size_t section) {
    uint64_t offset = VIEW_FILE_HEADER_BYTES + 2 * view_state_bytes(header->members_count);
    for (size_t i = 0; i < section; i++) {
        offset += header->sections[i].size;
    }
    return offset;
}

static uint64_t state_checksum(const struct view_file_header *header, const uint8_t *state) {
    return hash64_seeded(state + VIEW_FILE_CHECKSUM_BYTES,
                         view_state_bytes(header->members_count) - VIEW_FILE_CHECKSUM_BYTES,
                         header->checksum);
}

void view_state_seal(const struct view_file_header *header, struct view_heartbeat heartbeat,
                     uint8_t *state) {
    struct bytes_writer writer = bytes_writer_of(state, VIEW_STATE_HEARTBEAT_BYTES);
    struct bytes_writer checksum = writer;
    bytes_put_u64(&writer, 0);
    bytes_put_u64(&writer, heartbeat.wall_ms);
    bytes_put_u8(&writer, heartbeat.is_stopped);
    bytes_put_u64(&checksum, state_checksum(header, state));
}

bool view_state_verify(const struct view_file_header *header, const uint8_t *state,
                       struct view_heartbeat *heartbeat_out) {
    struct bytes_reader reader = bytes_reader_of(state, VIEW_STATE_HEARTBEAT_BYTES);
    const uint64_t checksum = bytes_get_u64(&reader);
    heartbeat_out->wall_ms = bytes_get_u64(&reader);
    heartbeat_out->is_stopped = bytes_get_u8(&reader) != 0;
    return checksum == state_checksum(header, state);
}
