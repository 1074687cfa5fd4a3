/* services/topology/coordinator/restore.h - recognizes members that were restored from
 * backups, with or without an import. Any thread. */
#ifndef SERVICES_TOPOLOGY_COORDINATOR_RESTORE_H
#define SERVICES_TOPOLOGY_COORDINATOR_RESTORE_H

#include "ring/topology_record.h"

/* A disk that is found to be rolled back gets a new ID, but keeps these bits of the old one. That
 * distinguishes it from an empty disk, even after a restart. */
#define DISK_ORIGIN_MASK (UINT64_C(0xffffffff) << 32)

/* A recovery skips between one and two times this many epochs, to get past those that only lost
 * members have seen. The random part separates it from an earlier recovery that was itself lost. */
enum { RECOVERY_JUMP = 1000000 };

/* Whether an epoch (0 for none) has had two versions since the record was last recovered. Only a
 * recovery leaves an epoch this far behind. */
static inline bool fork_is_unresolved(uint64_t fork_epoch, const struct topology_record *record) {
    return fork_epoch != 0 && record->epoch < fork_epoch + RECOVERY_JUMP / 2;
}

/* Returns true if the disk is a copy of the member's recorded one, and so no longer counts. */
static inline bool disk_is_rolled_back(uint64_t disk_id, const struct topology_member *member) {
    return disk_id != member->disk_id && disk_id != member->former_disk_id &&
           (disk_id & DISK_ORIGIN_MASK) != 0 &&
           ((disk_id ^ member->disk_id) & DISK_ORIGIN_MASK) == 0;
}

#endif
