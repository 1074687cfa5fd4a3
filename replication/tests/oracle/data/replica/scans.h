/* replication/tests/oracle/data/replica/scans.h - scans the keys, and adds what each page shows to
 * the history.
 *
 * A page counts as a get of every key between its bounds and those of the next page, including the
 * keys that it omits. So the check of linearizability covers what a scan promises about each key,
 * and this file checks only the order and the cursor. One scan runs at a time. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_SCANS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_SCANS_H

#include "replication/tests/oracle/data/managed/history.h"

/* Occasionally begins a random scan while the clients run, and continues it on random members. */
void scans_tick(void);
/* Requests one page, without values, of just this key's hash. */
void scans_read(struct member *member, uint32_t key, uint32_t timeout_ms);
/* The same for its group, with values. The result is in the operation that it returns. */
const struct client_operation *scans_read_group(struct member *member, uint32_t key);
bool scans_are_waiting(void); /* for a page */
enum henge_status scans_last_status(void);
/* Checks that a scan of all keys succeeds in a healthy cluster. */
void scans_check_all(void);
/* The member's process has exited. */
void scans_abandon(const struct member *member);

#endif
