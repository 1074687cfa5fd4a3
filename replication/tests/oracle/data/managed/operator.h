/* replication/tests/oracle/data/managed/operator.h - requests topology changes through a random
 * member. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_OPERATOR_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_OPERATOR_H

#include "replication/tests/oracle/data/managed/model.h"

/* `member` and `successor` may be NULL. The request may fail in any way, or not be made at all. */
void operator_request(enum henge_change_kind kind, const struct member *member,
                      const struct member *successor, uint32_t weight);
/* Requests a change through this member, which must be serving and have a store. */
void operator_request_through(struct member *agent, enum henge_change_kind kind);
/* Repeats a request until it succeeds. Returns false, and reports a failure, if it never does. */
bool operator_insist(enum henge_change_kind kind, const struct member *member,
                     const struct member *successor);
void operator_on_ended(const struct member *member, const struct henge_topology_event *event);
/* Requests the changes that the cluster needs and cannot make by itself. */
void operator_repair(void);
/* Returns a serving member in the latest epoch that has polled it, or NULL. */
struct member *operator_informant(void);
/* Returns the members that are meant to stay in the ring. */
member_set operator_staying(void);

#endif
