/* replication/tests/oracle/data/managed/faults.h - the faults and operator actions under a managed
 * topology.
 *
 * They respect the documented limits: a range has at most one replica that is lost and unrepaired,
 * and the store goes back only once a majority has synced its latest epoch. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_FAULTS_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_FAULTS_H

#include "tests/oracle/data/faults.h"

/* The kinds that need no initialized topology. */
enum { FAULTS_BEFORE_INIT = (1 << 10) - 1 };

extern const struct fault managed_faults[];

/* Ends all faults and brings back every member that is not gone. */
void managed_faults_end(void);
/* Whether no other member has lost its data without being repaired since. */
bool managed_faults_may_damage(const struct member *member);
/* Whether no range of the member has another replica that is lost and unrepaired, and no other
 * member has a damaged copy. */
bool managed_faults_may_lose_data(const struct member *member);
/* Requests its removal, if enough members remain. */
void managed_faults_take_out(struct member *member);
/* Makes the member fail for good, and returns a successor that has not started, or NULL. */
struct member *managed_faults_destroy(struct member *member, bool has_successor);

#endif
