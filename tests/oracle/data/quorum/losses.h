/* tests/oracle/data/quorum/losses.h - the faults of --quorum that cost a member its disk, or bring
 * an old one back. Only one disk is lost in each round, after which the cluster refills it. */
#ifndef TESTS_ORACLE_DATA_QUORUM_LOSSES_H
#define TESTS_ORACLE_DATA_QUORUM_LOSSES_H

#include "tests/oracle/data/faults.h"

extern const struct fault disk_faults[];

/* Call this when the cluster has converged. It may take a snapshot of one member. */
void losses_begin_round(void);
/* Runs the evictions that are due. */
void losses_tick(void);
/* Call this when a member has created its transfers. A restored disk may bring back the deleted
 * records that it has. Unless all members have the option, so may any disk that has missed
 * the collection of their tombstones. */
void losses_opened(const struct member *member);
/* What the operator does after henge has refused the disk of this member, which has stopped. */
void losses_refused(struct member *member);
void losses_end(void);
void losses_empty_disk(struct member *member);

#endif
