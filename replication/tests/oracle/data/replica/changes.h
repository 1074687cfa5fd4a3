/* replication/tests/oracle/data/replica/changes.h - directed scenarios in which a fault hits the
 * coordinator's work. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_CHANGES_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_CHANGES_H

/* A drain stalls on a receiver that is gone. It cannot be taken out until a new member joins. */
void stalled_drain(void);
/* The same, with a member that joins only on request. */
void stalled_drain_with_request(void);
/* The store is restored while one of the two members that are up is partitioned. That one must not
 * reuse an epoch that the others hold. */
void restore_during_partition(void);
/* Joiners are reported as unreachable, although gossip does not suspect them. Once their change is
 * suspended, they must not keep returning and joining again. */
void unreachable_joiners(void);

#endif
