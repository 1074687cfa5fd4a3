/* replication/tests/oracle/data/managed/primary.h - a primary's reads and writes, one per key at a
 * time.
 *
 * It caches the last value that it has written to a quorum. Without a cached value whose version is
 * at least the token, it reads a quorum first and writes the result back. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_PRIMARY_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_PRIMARY_H

#include "replication/tests/oracle/data/managed/messages.h"

/* Starts an operation on a random idle member that considers itself the key's primary. */
void primary_submit(uint32_t key, bool is_write);
void primary_on_reply(const struct message *reply);
/* Forgets the member's operations and cache, because its process exits. */
void primary_close(const struct member *member);
/* Returns when the last successful read or write of the key began. */
uint64_t primary_succeeded_ms(uint32_t key, bool is_write);

#endif
