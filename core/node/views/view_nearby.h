/* core/node/views/view_nearby.h - gives a view a table for nearby lookups (ring/nearby_table.h),
 * once the application has made one.
 *
 * A lookup cannot build the table, because it is wait-free and allocates nothing. So it sets a flag
 * in the view, and does without. Both ways give the same results.
 *
 *     reader                             thread that builds views
 *     finds no table, sets the flag
 *                                        sees the flag, builds the table, stores it in the view
 *     uses the table
 *                                        publishes the next view, which inherits the flag
 *
 * A view's table is set at most once, and is held until the view is freed. The views of one ring
 * share a table if they have the same members in their zone. Only the thread that builds views
 * calls these functions. */
#ifndef CORE_NODE_VIEWS_VIEW_NEARBY_H
#define CORE_NODE_VIEWS_VIEW_NEARBY_H

#include "core/node/views/view.h"

struct shared_nearby_table {
    struct shared_nearby_table *next; /* in the ring's list */
    struct nearby_table *table;
    uint64_t digest; /* nearby_table_digest */
    uint32_t references;
};

/* Call it before the view is published. `before` may be NULL. */
void view_nearby_inherit(struct henge_view *view, const struct henge_view *before);
/* Gives the view a table if it wants one, from the list of its ring or by adding to it. Readers may
 * hold the view. If memory runs out, this view does without, because each attempt passes over
 * the ring. */
void view_nearby_update(struct memory *memory, struct shared_nearby_table **tables,
                        struct henge_view *view);
/* No reader may hold the view. Has no effect if it has no table. */
void view_nearby_detach(struct memory *memory, struct shared_nearby_table **tables,
                        struct henge_view *view);

#endif
