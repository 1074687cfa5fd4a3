/* tools/sim/report/measures.h - the results of a run: how soon nodes learn of crashes and updates,
 * and at what cost.
 *
 * Measuring starts at the scenario's mark, so earlier events do not count. Traffic is UDP payload
 * with SIM_PACKET_OVERHEAD; IP and UDP headers are not counted. */
#ifndef TOOLS_SIM_REPORT_MEASURES_H
#define TOOLS_SIM_REPORT_MEASURES_H

#include "tools/sim/checkers/checkers.h"
#include "tools/sim/report/figures.h"
#include "tools/sim/report/impact_measures.h"
#include "tools/sim/engine/sim.h"

struct measures;

/* Attaches to the simulator, behind the checkers, whom it asks for the fault set; before the first
 * action. */
struct measures *measures_create(struct sim *sim, const struct checkers *checkers);
void measures_destroy(struct measures *measures);
/* Starts measuring. */
void measures_mark(struct measures *measures);
/* Once per virtual second: what peaks are taken from. */
void measures_second(struct measures *measures);
/* Returns the highest shares since the previous call. */
struct request_shares measures_take_worst_requests(struct measures *measures);

void measures_get(struct measures *measures, struct figures *figures_out);

#endif
