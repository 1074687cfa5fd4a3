/* tests/oracle/data/writes.h - the store's write path and its two acknowledgement policies. */
#ifndef TESTS_ORACLE_DATA_WRITES_H
#define TESTS_ORACLE_DATA_WRITES_H

#include "tests/oracle/data/view.h"

/* A random member coordinates a write to a key of which it is a replica. Writes take no time. */
void writes_submit(void);
/* Whether `to` answers a request of `from` now. */
bool writes_can_ask(const struct member *from, const struct member *to);
uint32_t writes_quorum(void);

/* With quorums, half of the writes miss a target. Returns the others. */
member_set writes_lose_some(member_set targets);
bool writes_is_acknowledged(const struct owner_sets *owners, member_set accepted);
/* The same for a write, which an incomplete owner stores without counting toward the quorum. */
bool writes_is_acknowledged_for(uint32_t key, const struct owner_sets *owners, member_set accepted);
/* Runs the clients, which read only while they write, and then stops them. */
void writes_run_for(uint64_t ms);

#endif
