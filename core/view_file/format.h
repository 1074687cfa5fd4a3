/* core/view_file/format.h - the layout of a view file, which docs/internals/file-formats.md
 * specifies.
 *
 *     header | state | copy of the state | members | topology | rings
 *              '-- overwritten in place --'
 *
 * The state is the heartbeat and the members' liveness. The rest is immutable, and changes only by
 * renaming a new file over the old one. The header has the size and hash of each section, so a
 * follower reads only those that it lacks.
 *
 * The publisher finishes writing the first state before it starts on the copy, and a follower takes
 * the first whose checksum is valid. Wherever the publisher is preempted or killed, one of the two
 * is therefore intact, and no older than any that a follower has seen.
 *
 * No I/O. Any thread. */
#ifndef CORE_VIEW_FILE_FORMAT_H
#define CORE_VIEW_FILE_FORMAT_H

#include "base/bytes.h"
#include "henge/follower.h"

#define VIEW_FILE_MAGIC "HVEW"

/* Rings come in pairs, current and next: first those of all members, then those of each role. */
enum {
    VIEW_FILE_RINGS = 2 * (1 + HENGE_RING_ROLES_MAX),
    SECTION_MEMBERS = 0,
    SECTION_TOPOLOGY,
    SECTION_RINGS,
    VIEW_FILE_SECTIONS = SECTION_RINGS + VIEW_FILE_RINGS
};

enum {
    VIEW_FILE_MAGIC_BYTES = 4,
    VIEW_FILE_CHECKSUM_BYTES = 8,
    VIEW_FILE_HEADER_BYTES = 180,
    VIEW_FILE_SLOTS_MAX = 0xfffe,
    /* A state begins with its checksum, the time and is_stopped, none of which affect the view. */
    VIEW_STATE_HEARTBEAT_BYTES = VIEW_FILE_CHECKSUM_BYTES + 8 + 1,
    VIEW_STATE_FIXED_BYTES = VIEW_STATE_HEARTBEAT_BYTES + 1 + 8,
    VIEW_STATE_MEMBER_BYTES = 1 + 1 + 4
};

/* How routes treat a member. */
enum view_file_liveness { VIEW_FILE_DOWN = 0, VIEW_FILE_SERVING, VIEW_FILE_NOT_SERVING };

struct section_id {
    uint32_t size; /* 0: the section is absent */
    uint64_t hash;
};

struct view_file_header {
    uint64_t publisher; /* see view_file_publisher */
    uint64_t installed_version;
    uint32_t members_count;
    struct section_id sections[VIEW_FILE_SECTIONS];
    uint64_t checksum; /* identifies everything but the state */
};

struct view_heartbeat {
    uint64_t wall_ms;
    bool is_stopped;
};

/* Identifies a publisher, by the hash of its name and its advertised address. */
uint64_t view_file_publisher(uint64_t name_hash, const struct henge_address *address);

/* Also sets header->checksum. */
void view_file_header_encode(struct view_file_header *header,
                             uint8_t bytes_out[VIEW_FILE_HEADER_BYTES]);
/* Returns HENGE_CORRUPT or HENGE_UNSUPPORTED on failure. */
enum henge_status view_file_header_decode(const uint8_t bytes[VIEW_FILE_HEADER_BYTES],
                                          struct view_file_header *header_out);
/* Returns where a section starts. For VIEW_FILE_SECTIONS, that is the size of the file. */
uint64_t view_file_offset(const struct view_file_header *header, size_t section);

static inline size_t view_state_bytes(uint32_t members_count) {
    return VIEW_STATE_FIXED_BYTES + (size_t)members_count * VIEW_STATE_MEMBER_BYTES;
}

/* Writes the heartbeat and the checksum into a state. */
void view_state_seal(const struct view_file_header *header, struct view_heartbeat heartbeat,
                     uint8_t *state);
/* Returns false if the checksum is wrong, as it is for the state of another header. */
bool view_state_verify(const struct view_file_header *header, const uint8_t *state,
                       struct view_heartbeat *heartbeat_out);

#endif
