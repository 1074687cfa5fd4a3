/* replication/tests/oracle/data/replica/load.h - the clients' random operations, and the check that
 * their throughput returns after a fault.
 *
 * The load is open-loop: clients do not slow down when the cluster does. It is usually light, on
 * links and disks without a speed limit. After load_raise, those are as slow as shape.h says, and
 * the load is a share of the capacity that the cluster then has. It stays that high while the
 * cluster recovers from each fault. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_LOAD_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_LOAD_H

#include <stdint.h>

/* Submits this tick's operations, while world.takes_writes. */
void load_tick(void);
/* Keeps them from reading and from writing the key before these times. */
void load_reserve(uint32_t key, uint64_t reads_ms, uint64_t writes_ms);

/* Limits the speeds, measures the capacity of the healthy cluster, and raises the load. */
void load_raise(void);
/* Stops submitting and lifts the limits, for the checks of an idle cluster. */
void load_stop(void);
/* Checks that a settled cluster soon completes most of the offered operations, or most of its
 * capacity if that is less. */
void load_check_throughput(void);

#endif
