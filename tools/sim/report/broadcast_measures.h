/* tools/sim/report/broadcast_measures.h - measures which nodes receive broadcasts, how soon, and at
 * what cost. It is part of measures.h, and starts at the same mark. */
#ifndef TOOLS_SIM_REPORT_BROADCAST_MEASURES_H
#define TOOLS_SIM_REPORT_BROADCAST_MEASURES_H

#include "tools/sim/report/samples.h"
#include "tools/sim/engine/sim.h"

struct broadcast_measures;

/* Attaches to the simulator, before the first action. */
struct broadcast_measures *broadcast_measures_create(struct sim *sim);
void broadcast_measures_destroy(struct broadcast_measures *measures);
void broadcast_measures_mark(struct broadcast_measures *measures);

struct broadcast_counts {
    uint64_t sent;
    /* Pairs of a broadcast and another node that was up when it was sent and knows broadcasts. */
    uint64_t expected;
    uint64_t received;
    uint64_t bytes; /* of their datagrams, over all nodes */
};
/* `delays_out`: from the call until one more node got it. */
void broadcast_measures_get(struct broadcast_measures *measures, struct broadcast_counts *out,
                            struct samples **delays_out);

#endif
