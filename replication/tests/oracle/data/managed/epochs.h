/* replication/tests/oracle/data/managed/epochs.h - checks on the epochs that the members see.
 *
 *   1. Every epoch was committed, and has the same roster, owners, primaries and tokens everywhere.
 *   2. A process never goes back to an earlier epoch, or a disk to one before it last answered.
 *   3. A token never decreases. It changes with the key's primary or owners, or when an owner loses
 *      its disk, and not in an epoch that leaves all of the key's owners alone.
 *   4. A member becomes an owner only after a full fetch that began after the ring was published.
 *   5. A quorum has a majority of all owners in both rings, without those that lost their disk. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_EPOCHS_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_EPOCHS_H

#include "replication/tests/oracle/data/managed/model.h"

/* The member's process has created its topology. */
void epochs_started(const struct member *member);
/* Checks the member's view and, after a poll, its status. */
void epochs_observe_view(const struct member *member);
void epochs_observe_status(const struct member *member);
/* Checks property 3 over all epochs so far. */
void epochs_check_tokens(void);
/* Checks property 5 for a round that henge_quorum_add has completed. */
void epochs_check_quorum(uint64_t epoch, uint32_t key, member_set replied);
/* Runs history_audit for the latest epoch, unless no member has polled it yet. */
void epochs_audit(uint32_t key);

/* Returns the key's token in this epoch, or 0 if no member has seen the epoch. */
uint64_t epochs_token(uint64_t epoch, uint32_t key);
/* Returns the highest epoch that any member has seen. */
uint64_t epochs_latest(void);
/* Forgets all epochs, before another cluster is formed. */
void epochs_reset(void);

#endif
