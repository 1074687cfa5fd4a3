/* replication/tests/oracle/data/replica/rollbacks.h - one member returns from a snapshot of its
 * storage, its data_dir or both, while the others keep running.
 *
 * The snapshot is between one tick and half a minute old, and the clients never pause. Another
 * member may have missed the writes since then, so that the two form a quorum without them. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_ROLLBACKS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_ROLLBACKS_H

#include "replication/tests/oracle/data/managed/model.h"

/* Injects the fault into a healthy cluster. Returns false if the seed has failed. */
bool rollbacks_are_survived(void);
/* The member whose disk may lack writes that it has acknowledged, if any. */
member_set rollbacks_victims(void);

#endif
