/* tools/sim/report/update_measures.h - measures the bytes that carry metadata updates. It is part
 * of measures.h, and starts at the same mark.
 *
 * Gossip about crashes, joins and refutations uses the same messages, and often the same datagram.
 * So a datagram counts with the size that it would have without those. The tree's answers and
 * checks count if they belong to a request that carried a measured update. */
#ifndef TOOLS_SIM_REPORT_UPDATE_MEASURES_H
#define TOOLS_SIM_REPORT_UPDATE_MEASURES_H

#include "tools/sim/engine/sim.h"

struct update_measures;

/* Attaches to the simulator, before the first action. */
struct update_measures *update_measures_create(struct sim *sim);
void update_measures_destroy(struct update_measures *measures);
void update_measures_mark(struct update_measures *measures);

/* Of all nodes, for all updates since the mark. */
uint64_t update_measures_bytes(const struct update_measures *measures);

#endif
