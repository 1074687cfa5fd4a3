/* replication/tests/oracle/data/replica/behind.h - checks reports of copies that are behind against
 * the disks.
 *
 * Repairs yield to clients during an overload, so an owner may lack writes for as long as that
 * lasts. The topology is then right not to be settled. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_BEHIND_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_BEHIND_H

/* Returns whether the load exceeds the capacity, some members are reported to be behind, and each
 * of them has lacked a version for 10 s that a majority has. Call it periodically. */
bool behind_is_due_to_overload(void);

#endif
