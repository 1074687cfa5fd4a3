/* replication/tests/oracle/data/replica/scenario.h - the run of one seed with --replica.
 *
 * It forms a cluster and injects random faults, like managed/scenario.h. Some seeds then restart
 * members gracefully or change the ring, during which no operation may fail, and others check
 * availability during a gray failure (managed/gray_check.h). A quarter of the seeds run a few
 * faults under the load of load.h instead. In the end, one repair pass must make the owners of each
 * key identical, and all tombstones must be collected. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_SCENARIO_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_SCENARIO_H

/* Selects a scenario of directed.c or leases.c. Returns false if there is none of this name. */
bool replica_scenario_direct(const char *name);
/* Turns on read leases, which the scenarios of leases.h always have. */
void replica_scenario_use_leases(void);
/* Makes every seed damage some copies (damage.h), instead of a third of them. */
void replica_scenario_use_damage(void);
/* Makes the members use henge_update_postpone and may_stop. */
void replica_scenario_use_postponement(void);
/* Records what fails in `failures` (trace.h). */
void replica_scenario_run(void);

#endif
