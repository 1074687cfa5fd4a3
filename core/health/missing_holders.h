/* core/health/missing_holders.h - names the dead members without which a store cannot complete its
 * ranges. Gossip thread only. */
#ifndef CORE_HEALTH_MISSING_HOLDERS_H
#define CORE_HEALTH_MISSING_HOLDERS_H

#include "core/diagnostics/condition_text.h"
#include "henge/node.h"

struct henge_view;

/* Takes the `blocker` of a marker. Returns NULL if this node does not know the member, since a
 * store remembers holders for longer. */
const char *missing_holder_name(const struct henge_node *node, uint32_t blocker);
/* Lists those that are no longer in the current ring with this index (store_rings.h), if any of its
 * stores is blocked. O(members). */
struct name_list missing_holders_of(const struct henge_node *node, const struct henge_view *view,
                                    int ring);
/* Returns whether there are stores, and neither they nor the holders that they wait for have disks.
 * A restart then brings no data back. O(members). */
bool stores_are_in_memory(const struct henge_node *node);

#endif
