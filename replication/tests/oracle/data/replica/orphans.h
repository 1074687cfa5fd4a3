/* replication/tests/oracle/data/replica/orphans.h - failed writes that reach a chosen minority of
 * the owners. Chance rarely leaves two of them on different owners without a later write that
 * replaces both. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_ORPHANS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_ORPHANS_H

#include "tests/oracle/data/world.h"

/* A fault. Writes one key a few times, each time through another primary, which then crashes. The
 * clients only read that key for a while, and not before a tombstone could have been collected. */
void orphan_writes(struct member *member);

/* Directed scenarios: see directed.h. */
void orphan_tombstone(void);
void orphan_during_collection(void);

#endif
