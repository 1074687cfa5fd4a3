/* core/node/view_limits.c - see view_limits.h. */
#include "core/node/view_limits.h"

/* A lower bound on the reservation for one view: its members, and a current and a next ring. */
static uint64_t reserved_bytes(const struct gossip_node_settings *settings) {
    const uint64_t members = settings->membership.members_max;
    const uint64_t point_bytes =
        settings->has_compact_rings ? VIEW_COMPACT_POINT_BYTES : VIEW_POINT_BYTES;
    return members * (VIEW_RECORD_BYTES + VIEW_MEMBER_BYTES) +
           2 * point_bytes * settings->ring_points_max;
}

/* An upper bound on what the node's views use. Records and rings are shared, even between nodes, so
 * this counts all of the runtime's. */
static uint64_t used_bytes(const struct memory *memory) {
    return atomic_load_explicit(&memory->held_bytes[HENGE_MEMORY_MEMBER], memory_order_relaxed) +
           atomic_load_explicit(&memory->held_bytes[HENGE_MEMORY_RING], memory_order_relaxed);
}

bool view_limit_is_reached(const struct gossip_node *node) {
    const uint32_t retired_max = node->settings.live_views_max - 1;
    if (node->retired_count < retired_max) {
        return false;
    }
    uint32_t outside_sections = 0;
    for (uint32_t i = 0; i < node->retired_count; i++) {
        outside_sections += !node->retired[i]->entry.is_held;
    }
    return outside_sections >= retired_max ||
           used_bytes(node->memory) > retired_max * reserved_bytes(&node->settings);
}
