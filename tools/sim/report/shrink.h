/* tools/sim/report/shrink.h - a failing scenario made smaller while it still fails the same
 * invariant. */
#ifndef TOOLS_SIM_REPORT_SHRINK_H
#define TOOLS_SIM_REPORT_SHRINK_H

#include "tools/sim/report/run.h"

/* Removes actions, first in halves and then in smaller parts (delta debugging; Zeller and
 * Hildebrandt, TSE 2002). It also removes the last hosts, narrows actions that affect many hosts,
 * shortens faults and the run, and restores the default network. Changes `scenario` in place. Stops
 * when no step helps, the time is up or a run is interrupted; only in the first case is the result
 * deterministic. */
void shrink_scenario(struct scenario *scenario, const struct run_options *options,
                     uint8_t invariant, uint64_t budget_ms);

#endif
