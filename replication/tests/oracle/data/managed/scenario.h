/* replication/tests/oracle/data/managed/scenario.h - the run of one seed under a managed topology.
 *
 * It initializes a cluster or converts one from gossip mode, and then injects random faults. Some
 * seeds also reboot or replace a member of the healthy cluster, and check which data moves. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_SCENARIO_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_SCENARIO_H

/* Records what fails in `failures` (trace.h). */
void managed_scenario_run(void);

/* The steps that --replica shares. They return false if a check has failed. */
void managed_choose_parameters(void);
bool managed_form_cluster(void);
bool managed_survives_maintenance(void);

#endif
