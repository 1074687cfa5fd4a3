/* replication/tests/oracle/data/managed/liveness.h - what must hold some time after the faults have
 * stopped.
 *
 * All members are ready in one settled epoch, whose ring has exactly the members that are meant to
 * stay, with the weights that they advertise. Only owners store a key, GAINED agrees with the view,
 * and every key can be read and written. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_LIVENESS_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_LIVENESS_H

/* Runs until all of that holds. Returns false if any check has failed so far. */
bool managed_converge(void);
/* The same, without reading and writing the keys. */
void managed_settle(void);
/* The same, but it polls `is_excused`, and does not fail if that holds at the deadline. While
 * `has_true_lag` holds, it is enough that all members are up and intact, with no change pending. */
void managed_settle_unless(bool (*is_excused)(void), bool (*has_true_lag)(void));
/* Runs until every key has been read and written, and fails if that takes too long. */
void managed_check_service(void);

#endif
