/* tests/oracle/data/replica/repairs.h - directed scenarios in which only a repair finds that the
 * owners differ. */
#ifndef TESTS_ORACLE_DATA_REPLICA_REPAIRS_H
#define TESTS_ORACLE_DATA_REPLICA_REPAIRS_H

void outdated_copy(void);
void unknown_copy(void);
void small_budget(void);

#endif
