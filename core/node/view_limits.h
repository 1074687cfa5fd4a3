/* core/node/view_limits.h - decides whether a node may keep one more view alive. Gossip thread.
 *
 * henge_memory_bound reserves memory for live_views_max views of the largest possible size, so that
 * many are always allowed. Pins cannot exceed that number.
 *
 * Stalled readers can, because they must not stop publication. Each retains one view, which is
 * normally a tiny fraction of the largest possible one. Their views are therefore limited in bytes:
 * publication continues as long as they fit into the same reservation. */
#ifndef CORE_NODE_VIEW_LIMITS_H
#define CORE_NODE_VIEW_LIMITS_H

#include "core/node/gossip_node.h"
#include "membership/state/record.h"

/* What henge_memory_bound reserves in each view. */
enum {
    /* The header, a pointer to each key and value, the encoding, and the strings. */
    VIEW_RECORD_BYTES = 256 + 2 * HENGE_METADATA_PAIRS_MAX * 8 + 2 * RECORD_ENCODED_BYTES_MAX,
    VIEW_MEMBER_BYTES = 64,
    VIEW_POINT_BYTES = 32,        /* the point, and its share of a half-full cell */
    VIEW_COMPACT_POINT_BYTES = 10 /* compact rings have few cells */
};

/* Returns whether publication has to wait for a view to be released, as of the last epoch_poll. */
bool view_limit_is_reached(const struct gossip_node *node);

#endif
