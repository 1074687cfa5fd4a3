/* replication/tests/oracle/data/managed/disks.h - what happens to a member's disk between two
 * processes. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_DISKS_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_DISKS_H

#include "replication/tests/oracle/data/managed/model.h"

/* Sets up the data_dir of a member that is about to start. */
void disks_prepare(struct member *member);
/* Erases the data of a member that is not running, and its data_dir unless that is kept. */
void disks_wipe(const struct member *member, bool keeps_data_dir);
/* Takes away the data_dir of a member that is not running, as that of another cluster. */
void disks_keep_as_foreign(const struct member *member);
/* Returns the member that has a foreign data_dir in reserve, or NULL. */
struct member *disks_foreign_member(void);
/* Makes that member's next process run on the foreign data_dir, and the one after it on its own. */
void disks_mount_foreign(void);

/* One spare disk serves the next three. A swap exchanges it with the disk of a member that is not
 * running, and starts out with an empty one. */
void disks_swap(const struct member *member);
void disks_snapshot(const struct member *member);
/* Puts the snapshot back while the member is not running. */
void disks_roll_back(const struct member *member);
void disks_discard_spare(void);

/* Any number of snapshots. Restoring one frees it, and needs the spare disk to be unused. */
struct volume *disks_copy(const struct member *member);
void disks_restore(const struct member *member, struct volume *copy);

#endif
