/* tools/sim/scenario/swarm_correlated.h - adds routers, hints and correlated faults to a swarm's
 * scenario: partitions of a rack, a zone or all routers, short cuts, mass crashes and slow links.
 *
 * They come from a separate random sequence, so a seed's other faults do not depend on them. */
#ifndef TOOLS_SIM_SCENARIO_SWARM_CORRELATED_H
#define TOOLS_SIM_SCENARIO_SWARM_CORRELATED_H

#include "tools/sim/scenario/scenario.h"

/* The scenario's other faults start between these two times. They may be postponed, so that one
 * correlated fault, or a sequence of them, runs its course alone (checkers/truth/incident.h). */
void swarm_correlate(struct scenario *scenario, uint64_t from_ns, uint64_t until_ns);

#endif
