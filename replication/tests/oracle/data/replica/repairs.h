/* replication/tests/oracle/data/replica/repairs.h - directed scenarios in which only a repair finds
 * that the owners differ. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_REPAIRS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_REPAIRS_H

void outdated_copy(void);
void unknown_copy(void);
void small_budget(void);

#endif
