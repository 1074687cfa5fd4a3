/* replication/tests/oracle/data/replica/leases.h - read leases: the members' settings and drifting
 * clocks, and directed scenarios for them. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_LEASES_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_LEASES_H

#include <stdint.h>

/* Turns leases on. Every process gets its own duration, which may be 0, and every host a clock that
 * is up to 10% fast or slow. In a directed scenario they are all alike. */
void leases_enable(bool is_directed);
/* Call this in each tick, for the extra reads that keep leases in use. */
void leases_tick(void);
/* The lease_clock_ns of a member. */
uint64_t leases_clock_ns(void *member);

#endif
