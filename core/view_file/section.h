/* core/view_file/section.h - one decoded section of a view file.
 *
 * A section is immutable, and a follower's views share it for as long as the file keeps it. Only
 * the follower's thread counts references. No I/O. */
#ifndef CORE_VIEW_FILE_SECTION_H
#define CORE_VIEW_FILE_SECTION_H

#include "core/node/views/view.h"
#include "core/view_file/format.h"

struct view_section {
    struct section_id id;
    uint32_t references;

    /* SECTION_MEMBERS. A member's node-local slot is its index. */
    struct view_member *members;
    uint32_t members_count;
    struct view_slots *slots;
    struct endpoint_table *endpoints; /* the list of tables that views of these members hold */

    /* SECTION_TOPOLOGY. */
    struct view_topology *topology;

    /* A ring. */
    struct henge_ring *ring;
    struct shared_nearby_table *nearby_tables; /* held by the views of this ring */
    struct ring_moves *moves;                  /* held by the views whose next ring this is */
    char role[HENGE_LABEL_BYTES];
};

/* Verifies and decodes the untrusted bytes of the header's section `index`. The caller releases
 * *section_out even after a failure: HENGE_CORRUPT, HENGE_UNSUPPORTED or HENGE_NO_MEMORY. */
enum henge_status view_section_decode(struct record_pool *pool,
                                      const struct view_file_header *header, size_t index,
                                      const uint8_t *bytes, struct view_section **section_out);
/* Returns a section with no members and an empty ring, or NULL if out of memory. */
struct view_section *view_section_create_empty(struct record_pool *pool);
/* NULL is ignored. */
void view_section_release(struct record_pool *pool, struct view_section *section);

#endif
