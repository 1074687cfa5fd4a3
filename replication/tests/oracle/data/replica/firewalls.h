/* replication/tests/oracle/data/replica/firewalls.h - directed scenarios for gray_check_firewall,
 * with the rules that are the hardest to attribute to the right member. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_FIREWALLS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_FIREWALLS_H

/* Only new connections fail: those to the member, and those from it. */
void refused_connections(void);
void blocked_connects(void);
/* The member accepts nothing, but can still refute its suspicions and catch up. */
void returning_victim(void);
/* It is the first coordinator, and misses updates. */
void firewalled_coordinator(void);
/* Its probes fail too, so the links that it reports say nothing about their other ends. */
void failing_probes(void);
/* The others consider the victim dead, and stop reporting it. It must not blame one of them. */
void unreachable_coordinator(void);

#endif
