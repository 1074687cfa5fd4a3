/* replication/tests/oracle/data/replica/restores.h - `--only restores`: any number of disks return
 * from snapshots of different moments, while keys are deleted and their tombstones collected.
 *
 * The whole cluster may restart before, with and after the restore, and some members may start
 * late. Writes can be lost that way, so these checks replace linearizability:
 *
 * - A disk that has seen a deletion never gets the old value back. Once all members have started,
 *   no read returns it either, unless every such disk has been refused.
 * - If a restored quorum has rewritten the value while the owners with the tombstone were absent,
 *   an owner must have deletions_lost instead. That needs a disk with the tombstone which is at
 *   least a second newer than the deletion, and five seconds newer than a snapshot without it.
 * - That condition names only restored members, and none if all others have kept running.
 * - A disk is refused only if its snapshot is from before a collected deletion, from the five
 *   seconds after one, or from an earlier epoch.
 * - If no disk is refused, every key is available. Snapshots from an earlier epoch may raise
 *   keys_unavailable instead. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_RESTORES_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_RESTORES_H

#include "replication/tests/oracle/data/managed/model.h"

bool restores_are_selected(void);
/* Overrides the seed's parameters. */
void restores_choose(void);
/* Needs a healthy cluster, and may leave it without a quorum. */
void restores_run(void);
/* The member has exited with HENGE_CONFLICT, and stays down. */
void restores_note_refusal(struct member *member);

#endif
