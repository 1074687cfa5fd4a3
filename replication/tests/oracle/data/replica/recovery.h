/* replication/tests/oracle/data/replica/recovery.h - checks of the lists, gaps and floors that
 * replication/tests/model/recovery/README.md describes.
 *
 * A broken invariant takes several more faults to show in a history, so it is checked directly. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_RECOVERY_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_RECOVERY_H

#include "replication/tests/oracle/data/managed/model.h"

/* Applies shape.h and recovery_hold_reviews to the member's new replica. */
void recovery_open(const struct member *member);
/* While this is set, only the acknowledgments of a write settle its key, on all members. A script
 * can then keep an orphan for as long as a busy cluster might. */
void recovery_hold_reviews(bool holds);
/* Keeps the gaps of a member that has just started open for this long. */
void recovery_delay_rescans(const struct member *member, uint32_t ms);
/* Limits each list of the member to about this many entries, until it restarts. */
void recovery_limit_lists(const struct member *member, uint32_t entries);

/* These describe the shard that stores the key, and are false while the member is down. */
bool recovery_is_listed(const struct member *member, uint32_t key);
bool recovery_has_gap(const struct member *member, uint32_t key);

/* Checks that a copy of the key is on the disks of all these members, unless the one that has it
 * lists it or has it in its gap. One that is below its stored floor always has to be. None
 * may be older than a tombstone that has been collected. */
void recovery_audit(uint32_t key, member_set voting_owners);
/* A script has changed a copy behind henge's back, so recovery_audit skips the key from now on. */
void recovery_exempt(uint32_t key);

/* Whether every list is empty and complete, and every gap is closed. */
bool recovery_is_done(void);
/* Waits until every storage is verified, in a healthy cluster. */
void recovery_await_verification(void);
/* Waits for both, in a healthy cluster without clients. */
void recovery_check_done(void);
/* Crashes a member of such a cluster for good, and checks that reads need no rounds. */
void recovery_check_failover(struct member *victim);

#endif
