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
    /* Without memory, the member stays in routes. */
    (void)slot_flags_set(&node->paths.flags, node->memory, slot, flags);
}

/* A member that others reach refutes a suspicion. With a tolerance, one that has crashed since its
 * path broke would stay SUSPECT for long. */
static bool has_gone_silent(const struct gossip_node *node, uint32_t slot) {
    const struct table *table = membership_table(node->membership);
    return table_member(table, slot)->status == HENGE_SUSPECT &&
           table_status_age_ns(table, slot, node->now_ns) >
               membership_suspicion_min_ns(node->membership);
}

bool gossip_node_has_broken_paths(const struct gossip_node *node) {
    for (uint32_t i = 0; i < node->paths.flags.count; i++) {
        const struct flagged_slot *entry = &node->paths.flags.entries[i];
        if ((entry->flags & PATH_BROKEN) != 0 && !has_gone_silent(node, entry->slot)) {
            return true;
        }
    }
    return false;
}
