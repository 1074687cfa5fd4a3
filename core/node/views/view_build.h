/* core/node/views/view_build.h - builds a view, either from the member table or from the last
 * view and the changes since, and destroys it. Gossip thread only.
 *
 * A view holds a reference to every record, ring and topology record that it shows. */
#ifndef CORE_NODE_VIEWS_VIEW_BUILD_H
#define CORE_NODE_VIEWS_VIEW_BUILD_H

#include "core/node/rings/ring_set.h"
#include "core/node/views/view.h"

enum { VIEW_CHANGES_LISTED = 16 };

/* How the table differs from the last view. A zeroed struct means that it does not. */
struct view_changes {
    enum {
        VIEW_CHANGES_FEW,        /* only the members in `slots` have changed */
        VIEW_CHANGES_MANY,       /* too many to list, so the next build compares all members */
        VIEW_CHANGES_MEMBER_SET, /* a member was added or forgotten, so it starts from scratch */
    } extent;
    uint32_t count;
    uint16_t slots[VIEW_CHANGES_LISTED];
};

/* Where the parts of a view are allocated. */
struct view_pools {
    struct memory *memory;
    struct record_pool *record_pool;
    struct ring_cache *ring_cache;
};

/* Everything that a view shows. The pointers are borrowed. */
struct view_source {
    const struct view_pools *pools;
    const struct membership *membership;
    const struct slot_map *slots;   /* must have a shown slot for every member */
    const struct ring_set *rings;   /* must not be torn */
    struct view_topology *topology; /* NULL in gossip mode */
    const struct live_status *live_status;
    uint64_t number;
    bool is_ring_pending;
};

void view_changes_add(struct view_changes *changes, const struct member_change *change);

/* Returns whether the next view has the same members as the last one, which may be NULL. */
static inline bool view_is_incremental(const struct henge_view *before,
                                       const struct view_changes *changes) {
    return before != NULL && changes->extent != VIEW_CHANGES_MEMBER_SET;
}

/* Builds the view after `before`, and clears the changes. Returns NULL, with no effect, if out of
 * memory. */
struct henge_view *view_build(const struct view_source *source, const struct henge_view *before,
                              struct view_changes *changes);
void view_destroy(const struct view_pools *pools, struct henge_view *view);

#endif
