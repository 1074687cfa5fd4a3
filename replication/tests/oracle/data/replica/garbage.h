/* garbage.h - checks that tombstones are collected while the load continues.
 *
 * The keys are few, so their garbage cannot grow without bound. The check is therefore on its age:
 * each tombstone that a primary has at the start must be collected or replaced in time. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_GARBAGE_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_GARBAGE_H

/* The cluster must have settled. A new epoch ends the check, because it may hold tombstones up. */
void garbage_check_under_load(void);

#endif
