/* core/node/gossip_paths.c - decides which paths the detector tracks, and keeps its findings
 * (membership/detector/paths.h) for routes and conditions. The membership never sees them. */
#include "core/node/gossip_drivers.h"
#include "core/node/gossip_node.h"
#include "membership/state/table.h"

static bool owns_keys(const struct gossip_node *node, uint32_t slot) {
    return membership_table(node->membership)->slots[slot].owns_keys;
}

bool gossip_paths_is_tracked(const struct gossip_node *node, uint32_t slot) {
    return node->paths.tracked == PATHS_ALL ||
           (node->paths.tracked == PATHS_TO_OWNERS && owns_keys(node, slot));
}

bool gossip_paths_update(struct gossip_node *node) {
    const unsigned before = node->paths.tracked;
    const bool has_new_ring = node->paths.installed_version != node->rings.installed_version;
    node->paths.installed_version = node->rings.installed_version;
    if (!node->settings.tracks_paths) {
        node->paths.tracked = PATHS_NONE;
    } else if (owns_keys(node, 0)) {
        node->paths.tracked = PATHS_ALL;
    } else {
        node->paths.tracked = PATHS_TO_OWNERS; /* no request passes between two routers */
    }
    return node->paths.tracked != before || (before == PATHS_TO_OWNERS && has_new_ring);
}

void gossip_paths_set(struct gossip_node *node, uint32_t slot, unsigned flags) {
    const unsigned before = slot_flags_get(&node->paths.flags, slot);
    /* Without memory, the member stays in routes. */
    if (slot_flags_set(&node->paths.flags, node->memory, slot, flags)) {
        node->paths.broken_count += (flags & PATH_BROKEN) != 0;
        node->paths.broken_count -= (before & PATH_BROKEN) != 0;
    }
}
