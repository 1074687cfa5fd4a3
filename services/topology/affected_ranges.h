/* services/topology/affected_ranges.h - enumerates the ranges that have an owner in some set, in
 * much less time than looking up the owners of every range. Any thread that holds the view. */
#ifndef SERVICES_TOPOLOGY_AFFECTED_RANGES_H
#define SERVICES_TOPOLOGY_AFFECTED_RANGES_H

#include "henge/ring.h"
#include "henge/primary.h"

struct affected_range {
    double share; /* fraction of the hash space */
    uint32_t owners_count;
    uint16_t owners[HENGE_ROUTE_OWNERS_MAX]; /* roster indexes, in preference order */
};

/* Visits every range with an owner for whose roster index `is_marked` returns true, and a few
 * others. The view must have a managed topology. */
void affected_ranges_visit(const struct henge_view *view, enum henge_ring_which which,
                           bool (*is_marked)(const void *context, uint32_t index),
                           void (*visit)(void *context, const struct affected_range *range),
                           void *context);

#endif
