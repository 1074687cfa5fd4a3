/* replication/tests/oracle/data/managed/history.h - checks on what clients and replicas do.
 *
 * Besides checking linearizability at the end, the oracle tracks the newest value that any client
 * has seen, to check all along that every quorum could recover it. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_HISTORY_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_HISTORY_H

#include "replication/tests/oracle/data/managed/model.h"
#include "replication/tests/support/operations.h"

/* Checks that the operations on the key are linearizable. None may begin afterwards. */
void operations_check(uint32_t key);

/* Records that a get or an append, which are all that the managed store has, returns `result`. */
void history_respond(struct client_operation *operation, uint32_t seen, uint32_t result);
/* Returns the newest value that any client has seen. */
uint32_t history_latest(uint32_t key);
/* Checks that every majority of the owners that consists of voters would recover history_latest. */
void history_audit(uint32_t key, member_set owners, member_set voters);

/* Checks that only one process ever acts as the primary under a token. */
void history_begin_term(const struct member *primary, uint32_t key, uint64_t token);
/* A replica has shown its copy to a new primary or a fetch in this epoch. */
void history_promise(const struct member *replica, uint32_t key, uint64_t epoch);
/* Checks that the replica has made no promise that forbids a write under this token. */
void history_check_write(const struct member *replica, uint32_t key, uint64_t token);
/* Returns the highest epoch that the replica has promised with its current disk. */
uint64_t history_promised(const struct member *replica);
void history_forget_promises(const struct member *replica);

#endif
