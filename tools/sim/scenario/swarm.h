/* tools/sim/scenario/swarm.h - a scenario drawn from a seed: which faults occur, how severe they
 * are, and when.
 *
 * Swarm testing (Groce et al., ISSTA 2012): each seed leaves most kinds of faults out, so that the
 * others occur often enough to matter. Faults range up to 30% network loss (100% for one host), 50%
 * duplication and replay, 100 ms of delay, clock steps of an hour and 5% drift; capacity goes down
 * to 2 KB/s. */
#ifndef TOOLS_SIM_SCENARIO_SWARM_H
#define TOOLS_SIM_SCENARIO_SWARM_H

#include "tools/sim/scenario/scenario.h"

/* Fills a scenario that has been initialised; hosts 0: drawn too. */
void swarm_draw(struct scenario *scenario, uint32_t hosts);

#endif
