/* tests/oracle/data/replica/load.h - the clients' random operations, and the check that their
 * throughput returns after a fault.
 *
 * The load is open-loop: clients do not slow down when the cluster does. It is usually light, on
 * links and disks without a speed limit. Between load_raise and load_lower, those are as slow as
 * shape.h says, and the load is a share of the capacity that the cluster then has. */
#ifndef TESTS_ORACLE_DATA_REPLICA_LOAD_H
#define TESTS_ORACLE_DATA_REPLICA_LOAD_H

#include <stdbool.h>
#include <stdint.h>

/* --check-overload: the cluster must recover from each fault while a raised load continues, instead
 * of after it has been lowered. This is off by default because henge has no flow control: even at a
 * third of the capacity, the backlog of a fault can make every later operation time out. */
extern bool load_checks_overload;

/* Submits this tick's operations, while world.takes_writes. */
void load_tick(void);
/* Keeps them from reading and from writing the key before these times. */
void load_reserve(uint32_t key, uint64_t reads_ms, uint64_t writes_ms);

/* Limits the speeds, measures the capacity of the healthy cluster, and raises the load. */
void load_raise(void);
void load_lower(void);
/* Checks that a settled cluster soon completes most of the offered operations, or most of its
 * capacity if that is less. */
void load_check_throughput(void);

#endif
