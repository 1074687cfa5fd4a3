/* The input as edits to one of the test vectors, whose checksums are then corrected. A follower
 * must either keep its previous view, or load one in which every lookup works. */
#include "base/hash.h"
#include "core/managed/record/topology_record.h"
#include "core/view_file/format.h"
#include "henge/henge.h"
#include "tests/fuzz/fuzz.h"

#ifndef VIEW_FILE_VECTORS /* the build supplies an absolute path */
#define VIEW_FILE_VECTORS "tests/vectors/view_file"
#endif

enum { FILE_BYTES_MAX = 8192, TOPOLOGY_HEADER_BYTES = 32 };

static size_t read_vector(uint8_t choice, uint8_t file[FILE_BYTES_MAX]) {
    static const char *const paths[] = {VIEW_FILE_VECTORS "/tokens.view",
                                        VIEW_FILE_VECTORS "/even_zones.view",
                                        VIEW_FILE_VECTORS "/partitions.view"};
    const int fd = open(paths[choice % 3], O_RDONLY | O_CLOEXEC);
    const ssize_t size = read(fd, file, FILE_BYTES_MAX);
    ASSERT(size > 0 && size < FILE_BYTES_MAX);
    close(fd);
    return (size_t)size;
}

static void seal_at_end(uint8_t *bytes, size_t size) {
    struct bytes_writer checksum = bytes_writer_of(bytes + size - 8, 8);
    bytes_put_u64(&checksum, hash64(bytes, size - 8));
}

/* Saved rings and topology records have checksums of their own. */
static void seal_section(size_t index, uint8_t *bytes, size_t size) {
    struct bytes_reader reader = bytes_reader_of(bytes, size);
    if (index >= SECTION_RINGS) {
        (void)bytes_get_text(&reader, HENGE_LABEL_BYTES);
    }
    (void)bytes_get(&reader, bytes_get_u16(&reader) * sizeof(uint16_t));
    const size_t left = bytes_left(&reader);
    if (index >= SECTION_RINGS && left >= 8) {
        seal_at_end(bytes + size - left, left);
    } else if (index == SECTION_TOPOLOGY && left >= TOPOLOGY_HEADER_BYTES) {
        topology_record_seal(bytes + size - left, left);
    }
}

/* Returns the size that the edited header implies, if that fits. */
static size_t seal(uint8_t file[FILE_BYTES_MAX], size_t size) {
    struct view_file_header header;
    seal_at_end(file, VIEW_FILE_HEADER_BYTES);
    if (view_file_header_decode(file, &header) != HENGE_OK ||
        view_file_offset(&header, VIEW_FILE_SECTIONS) > FILE_BYTES_MAX) {
        return size;
    }
    for (size_t i = 0; i < VIEW_FILE_SECTIONS; i++) {
        uint8_t *section = file + view_file_offset(&header, i);
        seal_section(i, section, header.sections[i].size);
        header.sections[i].hash = hash64(section, header.sections[i].size);
    }
    view_file_header_encode(&header, file);
    view_state_seal(&header, (struct view_heartbeat){.is_stopped = true},
                    file + VIEW_FILE_HEADER_BYTES + view_state_bytes(header.members_count));
    return (size_t)view_file_offset(&header, VIEW_FILE_SECTIONS);
}

static void use(const struct henge_view *view, uint64_t seed) {
    struct henge_member member, found;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        ASSERT(henge_members_find(view, member.name, &found) == HENGE_OK);
        ASSERT(found.slot == member.slot && member.status <= HENGE_LEFT);
        (void)henge_member_metadata_get(&member, "port");
    }
    for (uint64_t i = 0; i < 32; i++) {
        const uint64_t hash = hash64_pair(seed, i);
        const size_t count = 1 + i % HENGE_ROUTE_OWNERS_MAX;
        struct henge_route route;
        struct henge_endpoint owner;
        ASSERT(henge_view_route_of_role(view, "hot", hash, count, &route) != HENGE_INVALID);
        const enum henge_status routed = henge_view_route(view, hash, count, &route);
        if (henge_view_locate(view, hash, count, &owner) == HENGE_OK) {
            const char *name =
                henge_ring_name(henge_view_ring(view, HENGE_RING_CURRENT), owner.slot);
            ASSERT(routed == HENGE_OK && henge_route_has(&route, owner.slot));
            ASSERT(henge_members_find(view, name, &found) == HENGE_OK && found.slot == owner.slot);
        }
        struct henge_owners all;
        ASSERT(henge_view_locate_all(view, hash, count, &all) == routed);
        ASSERT(routed != HENGE_OK || all.owners_count == route.owners_count);
        ASSERT(henge_view_admit(view, hash, henge_view_primary(view, hash, NULL), 1) != HENGE_OK);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint8_t file[FILE_BYTES_MAX] = {0};
    struct henge_follower *follower;
    struct bytes_reader edits = bytes_reader_of(data, size);
    const size_t file_size = read_vector(bytes_get_u8(&edits), file);
    file_put("view", file, file_size);
    ASSERT(henge_follower_create("view", NULL, &follower) == HENGE_OK);
    ASSERT(henge_follower_refresh(follower, 0, NULL, 0) == HENGE_STOPPED);
    while (bytes_left(&edits) >= 3) {
        const size_t at = bytes_get_u16(&edits) % file_size;
        file[at] = bytes_get_u8(&edits);
    }
    file_put("view", file, seal(file, file_size));
    const enum henge_status status = henge_follower_refresh(follower, 0, NULL, 0);
    ASSERT(status == HENGE_STOPPED || henge_view_number(henge_follower_view(follower)) == 1);
    use(henge_follower_view(follower), hash64(data, size));
    henge_follower_destroy(follower);
    return 0;
}
