/* replication/tests/oracle/data/replica/relays.h - directed scenarios in which a relay delays a
 * write until its key has been deleted. They need four members. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_RELAYS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_RELAYS_H

void late_relay(void);
void late_relay_after_restart(void);
void late_relay_of_unknown_key(void);
void damaged_own_vote(void);

#endif
