/* core/view_file/snapshot.h - a follower's view, assembled from sections and a state.
 *
 * A restarted publisher gives the slots to other members, so views cannot share a liveness table as
 * a node's do. Each has its own, and is immutable. Building one takes time in proportion to the
 * members, and none for the rings' points.
 *
 * No I/O. The follower's thread only, except that any thread may read a pinned view. */
#ifndef CORE_VIEW_FILE_SNAPSHOT_H
#define CORE_VIEW_FILE_SNAPSHOT_H

#include "core/view_file/section.h"

struct view_snapshot {
    struct henge_view *view;
    struct view_file_header header;
    struct view_section *sections[VIEW_FILE_SECTIONS]; /* one reference each, or NULL */
    struct shared_ring rings[VIEW_FILE_RINGS];
    struct live_status live_status;
    const struct record *publisher; /* among the members, or NULL */
    struct view_snapshot *older;    /* the follower's list of pinned views */
};

/* Starts a snapshot with those of the header's sections that `before` has. The caller adds the
 * others. Returns NULL if out of memory. */
struct view_snapshot *view_snapshot_begin(struct memory *memory,
                                          const struct view_file_header *header,
                                          const struct view_snapshot *before);
/* Builds the view. Returns HENGE_NO_MEMORY, or HENGE_CORRUPT if the state is malformed or the
 * sections contradict each other. */
enum henge_status view_snapshot_finish(struct memory *memory, struct view_snapshot *snapshot,
                                       const uint8_t *state, const struct view_snapshot *before);
/* Returns view 0, which has no members, or NULL if out of memory. */
struct view_snapshot *view_snapshot_create_empty(struct record_pool *pool);
/* As view_nearby_update, for a finished snapshot. */
void view_snapshot_update_nearby_table(struct memory *memory, struct view_snapshot *snapshot);
/* It need not be finished. */
void view_snapshot_destroy(struct record_pool *pool, struct view_snapshot *snapshot);

#endif
