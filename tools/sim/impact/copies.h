/* tools/sim/impact/copies.h - how real rings distribute and move the copies of the keys.
 *
 * Amounts are multiples of one copy of all keys. The rings must number their members alike, with
 * slots below the number of members in the cluster. Pure functions. */
#ifndef TOOLS_SIM_IMPACT_COPIES_H
#define TOOLS_SIM_IMPACT_COPIES_H

#include "henge/ring.h"

enum { COPIES_REPLICAS = 3 };

struct copies_moved {
    double all;
    /* Those that a member of both rings lost to another member of both. No change of the members
     * requires that, unless it adds or removes a zone. */
    double reshuffled;
};

/* Adds what each member holds to its element of `loads`, which is indexed by slot. */
void copies_add_loads(const struct henge_ring *ring, uint32_t replicas, double *loads);
struct copies_moved copies_moved_between(const struct henge_ring *before,
                                         const struct henge_ring *after, uint32_t replicas);

#endif
