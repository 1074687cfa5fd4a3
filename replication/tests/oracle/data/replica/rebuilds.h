/* replication/tests/oracle/data/replica/rebuilds.h - damage while a dead member's data is
 * re-replicated. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_REBUILDS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_REBUILDS_H

/* Makes one member miss some writes, crashes another and takes it out if enough remain, and damages
 * the survivors. The dead member returns only later, so a key may wait for it. */
void rebuilds_inject(void);

#endif
