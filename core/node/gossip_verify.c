/* core/node/gossip_verify.c - asserts the invariants of a node's objects, and those between them.
 * Only simulations and tests call it. */
#include "base/assert.h"
#include "core/node/gossip_node.h"
#include "membership/state/table.h"

void gossip_node_verify(const struct gossip_node *node) {
    const struct publication *publication = &node->publication;
    const struct henge_view *view = view_set_current(&node->views);
    publication_verify(publication);
    ring_set_verify(&node->rings);
    view_set_verify(&node->views);
    ASSERT((view != NULL) == (node->rings.current != NULL));
    if (view == NULL) {
        return;
    }
    /* Whatever readers cannot see yet is scheduled for publication. */
    if (!publication_has_ring(publication)) {
        ASSERT(!ring_set_is_torn(&node->rings));
        ASSERT(view->ring == node->rings.current && view->ring_next == node->rings.next);
        ASSERT(view->ring->installed == node->installed || ring_set_is_refused(&node->rings));
    }
    ASSERT(view->topology == node->topology || publication->is_epoch_pending);
    ASSERT(view_is_incremental(view, &node->view_changes) || publication_has_members(publication));
}

void gossip_node_verify_members(const struct gossip_node *node) {
    const struct table *table = membership_table(node->membership);
    slot_map_verify(&node->slots, table);
    slot_quarantine_verify(&node->quarantine, &node->views, &node->slots, table);
    detector_updates_verify(&node->detector_updates, table->count);
    if (!gossip_node_has_readers(node)) {
        live_sums_verify(&node->rings.live_sums, table);
    }
}
