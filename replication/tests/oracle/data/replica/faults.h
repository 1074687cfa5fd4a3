/* replication/tests/oracle/data/replica/faults.h - the faults that --replica adds to those of
 * managed/faults.h: in the storage engine, in single threads, and on the streams between shards. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_FAULTS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_FAULTS_H

#include "tests/oracle/data/faults.h"

extern const struct fault replica_faults[];

/* Ends the faults of both kinds. */
void replica_faults_end(void);
/* See struct workload. */
void replica_faults_hang(struct member *member, bool is_disk, uint64_t until_ms);
/* Restarts a serving member with the other release. Needs --older. */
void replica_faults_change_release(struct member *member);

#endif
