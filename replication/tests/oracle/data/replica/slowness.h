/* replication/tests/oracle/data/replica/slowness.h - directed scenarios in which members are slow.
 * One that is much slower than the others has to be set aside, and in every other case nothing may
 * move. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_SLOWNESS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_SLOWNESS_H

void one_slow_link(void);
void one_slow_link_with_reads(void);
void one_slow_disk(void);
void one_starved_thread(void);

void slow_majority(void);
void distant_member(void);
void saturating_keys(void);
void saturating_reads(void);

/* An overload may saturate only some disks or links, whose members are then set aside for lagging,
 * recover, and return, for as long as it lasts. Returns whether that explains every member that is
 * not up. It must be polled. */
bool slowness_rotates(void);

#endif
