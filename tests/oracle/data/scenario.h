/* tests/oracle/data/scenario.h - the run of one seed: form a cluster, then alternate between random
 * faults and convergence. */
#ifndef TESTS_ORACLE_DATA_SCENARIO_H
#define TESTS_ORACLE_DATA_SCENARIO_H

/* Selects a scenario of handoffs.c instead. Returns false if there is none of this name. */
bool scenario_direct(const char *name);
/* Selects the ring.policy of the random scenarios. Returns false if there is none of this name. */
bool scenario_set_policy(const char *name);
/* Records what fails in `failures` (trace.h). */
void scenario_run(void);
/* Runs a quorum store, which "all", "some" or "none" of the members declare. */
bool scenario_set_declarers(const char *name);

#endif
