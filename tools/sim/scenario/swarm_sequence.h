/* tools/sim/scenario/swarm_sequence.h - draws a sequence of outages, and what operators do before
 * and during them: rolling restarts, new members and evictions. Members also crash. */
#ifndef TOOLS_SIM_SCENARIO_SWARM_SEQUENCE_H
#define TOOLS_SIM_SCENARIO_SWARM_SEQUENCE_H

#include "tools/sim/scenario/scenario.h"

enum { SWARM_SEQUENCE_HOSTS_MIN = 5 };

/* Appends the sequence to a scenario with implicit starts, some of which it may delay. Returns when
 * the sequence ends, with all hosts running. */
uint64_t swarm_sequence(struct scenario *scenario, struct random *random, uint64_t from_ns);

#endif
