/* tools/sim/report/impact_measures.h - feeds impact/impact.h and copy_measures.h from a simulation.
 *
 * It starts at the mark, or at the first action other than a start, provided that this is after
 * time 0. A bootstrap is therefore not measured, and costs nothing. One thread. */
#ifndef TOOLS_SIM_REPORT_IMPACT_MEASURES_H
#define TOOLS_SIM_REPORT_IMPACT_MEASURES_H

#include "tools/sim/engine/sim.h"
#include "tools/sim/impact/impact.h"
#include "tools/sim/report/copy_measures.h"

struct impact_measures;

struct impact_measures *impact_measures_create(struct sim *sim);
void impact_measures_destroy(struct impact_measures *measures);
void impact_measures_mark(struct impact_measures *measures);
/* As impact_take_worst_requests. */
struct request_shares impact_measures_take_worst(struct impact_measures *measures);
/* Call this once, at the end. Returns false if measuring never started. */
bool impact_measures_get(struct impact_measures *measures, struct impact_result *result_out,
                         struct copy_counts *copies_out);

#endif
