/* replication/tests/oracle/data/replica/walk.h - a random sequence of the stage's precise faults.
 *
 * The random seeds spread coarse faults over many keys and members. This aims a few dozen at the
 * owners of one key within seconds, so that writes, checks, rescans and restarts overlap. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_WALK_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_WALK_H

void random_walk(void);

#endif
