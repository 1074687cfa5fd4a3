/* replication/tests/oracle/data/replica/silence.h - directed scenarios in which a member under load
 * goes silent. They check that it fails over sooner than a firm suspicion would allow. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_SILENCE_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_SILENCE_H

/* Other members forward writes to the primary. */
void silent_primary(void);
/* The other owners see only that the primary's requests stop. */
void silent_primary_of_direct_clients(void);
void silent_coordinator(void);
/* A primary resumes just after it was marked down, and gossip reaches it late. No write fails. */
void deposed_by_a_pause(void);
/* The owners reject a deposed primary's write before its storage has seen it, so it is retried. */
void withdrawn_write(void);
/* The same, but the storage has the write, and the queue only a second copy. It stays in doubt. */
void requeued_write(void);
/* A put that was superseded arrives when its primary has returned, and must not be executed. */
void late_forward(void);
/* Pauses that are shorter than a probe mark no member down. */
void brief_pauses(void);
/* A member that has just been paused does not delay the next failover. */
void pauses_in_turn(void);

#endif
