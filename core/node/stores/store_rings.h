/* core/node/stores/store_rings.h - numbers the rings of a view on which a store can run: 0 is the
 * ring of all members, and those of the roles follow. Any thread that holds the view. */
#ifndef CORE_NODE_STORES_STORE_RINGS_H
#define CORE_NODE_STORES_STORE_RINGS_H

#include "membership/state/store_marker.h"
#include "core/node/views/view.h"

enum { VIEW_RINGS_MAX = 1 + HENGE_RING_ROLES_MAX };

/* Returns NULL if the view has no such ring. */
static inline const struct henge_ring *view_ring_at(const struct henge_view *view, int index,
                                                    enum henge_ring_which which) {
    const struct shared_ring *current =
        index == 0 ? view->ring : view->role_rings[index - 1].current;
    const struct shared_ring *next =
        index == 0 ? view->ring_next : view->role_rings[index - 1].next;
    return current == NULL ? NULL : (which == HENGE_RING_CURRENT ? current : next)->ring;
}

/* Returns the ring of a marker's role_id, or -1 if this node does not build it. */
static inline int view_ring_index(const struct henge_view *view, uint32_t role_id) {
    for (int i = 0; role_id != 0 && i < HENGE_RING_ROLES_MAX; i++) {
        const struct role_rings *rings = &view->role_rings[i];
        if (rings->current != NULL && store_id_of(rings->role, "") == role_id) {
            return i + 1;
        }
    }
    return role_id == 0 ? 0 : -1;
}

#endif
