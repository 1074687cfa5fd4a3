/* tools/sim/impact/key_shares.h - the expected share of all keys that a change affects.
 *
 * These are the limits for owners of equal weight with many virtual nodes. They need no ring, and
 * are free of the noise of the simulator's single virtual node. Pure functions. */
#ifndef TOOLS_SIM_IMPACT_KEY_SHARES_H
#define TOOLS_SIM_IMPACT_KEY_SHARES_H

#include "tools/sim/impact/member_set.h"

/* The keys whose first owner differs between rings with these two sets of owners. */
double key_share_moved(const uint64_t *before, const uint64_t *after, size_t words);

/* The keys whose three replicas are all down. Both arrays count a ring's owners by zone. It is an
 * approximation for more than three zones of unequal size, and 0 for an empty ring. */
double key_share_down(const uint32_t *down, const uint32_t *owners, uint32_t zones);

#endif
