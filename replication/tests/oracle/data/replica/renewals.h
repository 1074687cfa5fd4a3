/* replication/tests/oracle/data/replica/renewals.h - `--only restores --only expiry`: adds keys
 * that expire to the schedules of restores.h. Most are renewed while the snapshots are taken, and
 * no client touches them after the restore.
 *
 * - A disk that was not restored never loses a renewal.
 * - Once all members are running, every owner has that renewal, and no expired value remains.
 *
 * Without that selection, these functions do nothing. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_RENEWALS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_RENEWALS_H

#include "replication/tests/oracle/data/managed/model.h"

bool renewals_are_selected(void);
/* They use the keys from this one up to MANAGED_KEYS. */
uint32_t renewals_first_key(void);
/* These two need a healthy cluster. */
void renewals_begin(void);
void renewals_step(void);
void renewals_note_restore(member_set restored);
void renewals_check_disks(void);
void renewals_check_recovery(void);

#endif
