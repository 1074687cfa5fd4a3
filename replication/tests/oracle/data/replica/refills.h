/* replication/tests/oracle/data/replica/refills.h - directed scenarios with a wiped or rolled-back
 * disk. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_REFILLS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_REFILLS_H

void cached_refill(void);
void unsaved_identity(void);
void unsynced_identity(void);
void refill_among_sweeps(void);
void rolled_back_refill(void);
void empty_majority(void);
void rolled_back_voter(void);
void mismatched_storage(void);
void outdated_storage(void);

#endif
