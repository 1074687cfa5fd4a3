/* replication/tests/oracle/data/managed/store.h - the simulated topology store, with the oracle's
 * faults. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_STORE_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_STORE_H

#include "replication/tests/oracle/data/managed/model.h"

struct store_faults {
    member_set unreachable; /* from these members, until the network heals */
    uint64_t down_until_ms;
    uint64_t flaky_until_ms; /* half of the operations time out */
};

extern struct store_faults store_faults;

struct henge_topology_store store_open(struct member *member);
void store_tick(void);
/* Whether the store has applied the swap that this entry describes, and to no other epoch. */
bool store_claim(const struct henge_history_entry *entry);
/* Returns the epoch of the stored record, or 0 if there is none or no member has seen it. */
uint64_t store_epoch(void);
/* Returns the epoch that published the next ring of a claimed epoch, or 0. The status has only that
 * of the change's first step. */
uint64_t store_step_epoch(uint64_t epoch);
/* Whether the store has ever had a record that enables expiry. */
bool store_has_enabled_expiry(void);
/* Goes back by this many swaps, or to an empty store, and drops the operations in flight. */
void store_roll_back(uint32_t swaps);
/* Frees everything. All stores must have been closed. */
void store_reset(void);

#endif
