/* replication/tests/oracle/data/managed/replica.h - how a member serves primaries and fetches.
 *
 * Some writes stay in flight for seconds under a pinned view, as on a slow worker thread. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_REPLICA_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_REPLICA_H

#include "replication/tests/oracle/data/managed/messages.h"

/* Handles a READ, WRITE or CONFIRM. */
void replica_serve(struct message *request);
void replica_serve_fetch(struct message *request);
/* Applies the slow writes that are due. */
void replica_tick(void);
/* Drops the member's slow writes, because its process exits. */
void replica_close(const struct member *member);

#endif
