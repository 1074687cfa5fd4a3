/* services/topology/affected_ranges.c - see affected_ranges.h. */
#include "services/topology/affected_ranges.h"
#include "core/node/view_topology.h"
#include "core/node/view.h"

/* A member's ranges lie directly before its virtual nodes, so a backward walk needs to look up
 * owners only from a marked member's virtual node to the first unaffected range. Partitions have no
 * such order. */
void affected_ranges_visit(const struct henge_view *view, enum henge_ring_which which,
                           bool (*is_marked)(const void *context, uint32_t index),
                           void (*visit)(void *context, const struct affected_range *range),
                           void *context) {
    const struct view_topology *managed = view->topology;
    const struct henge_ring *ring = henge_view_ring(view, which);
    struct henge_ring_range range;
    bool is_affected = true;
    for (size_t i = henge_ring_points_count(ring);
         i-- > 0 && henge_ring_range_at(ring, i, &range) == HENGE_OK;) {
        is_affected = is_affected || is_marked(context, view_topology_index(managed, range.slot));
        if ((!is_affected && henge_ring_partitions(ring) == 0) ||
            (i > 0 && range.after == range.until)) {
            continue;
        }
        struct affected_range found = {.share =
                                           ((double)(range.until - range.after - 1) + 1) / 0x1p64};
        found.owners_count =
            (uint32_t)henge_ring_walk(ring, range.until, managed->record.replicas, found.owners);
        is_affected = false;
        for (uint32_t j = 0; j < found.owners_count; j++) {
            found.owners[j] = (uint16_t)view_topology_index(managed, found.owners[j]);
            is_affected |= is_marked(context, found.owners[j]);
        }
        if (is_affected || henge_ring_partitions(ring) == 0) {
            visit(context, &found);
        }
    }
}
