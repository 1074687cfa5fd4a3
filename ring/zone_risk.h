/* ring/zone_risk.h - finds keys that needlessly depend on a single zone. Any thread. */
#ifndef RING_ZONE_RISK_H
#define RING_ZONE_RISK_H

#include "henge/ring.h"

/* Returns the share of the keys (0..1) that lose the majority of their `replicas` owners with some
 * zone. Returns 0 if the zones are too few or too small for any placement to do better.
 * O(points). */
double ring_zone_risk(const struct henge_ring *ring, uint32_t replicas);
/* Returns the same, at the cost of a diff, given the result for an earlier ring. `old` may be
 * NULL. */
double ring_zone_risk_update(const struct henge_ring *old, double old_risk,
                             const struct henge_ring *ring, uint32_t replicas);

/* Returns whether the ring is known to put the owners of every key in different zones. O(1). */
bool ring_separates_owners(const struct henge_ring *ring, uint32_t owners);

#endif
