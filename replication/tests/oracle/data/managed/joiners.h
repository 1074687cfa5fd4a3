/* replication/tests/oracle/data/managed/joiners.h - members that crash while they join a healthy
 * cluster.
 *
 * They have never owned anything, so every key must be available again soon without an operator,
 * with or without a hold. The topology must then stay as it is until they return. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_JOINERS_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_JOINERS_H

/* Needs a converged cluster, and leaves one. Returns false if any check has failed. */
bool managed_survives_dead_joiners(void);

#endif
