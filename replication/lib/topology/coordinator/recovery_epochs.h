/* replication/lib/topology/coordinator/recovery_epochs.h - how a recovery separates its epochs from
 * those that it supersedes. Any thread. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_RECOVERY_EPOCHS_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_RECOVERY_EPOCHS_H

#include "core/managed/record/topology_record.h"

/* A recovery skips between one and two times this many epochs, to get past those that only lost
 * members have seen. The random part separates it from an earlier recovery that was itself lost. */
enum { RECOVERY_JUMP = 1000000 };

/* Whether an epoch (0 for none) has had two versions since the record was last recovered. Only a
 * recovery leaves an epoch this far behind. */
static inline bool fork_is_unresolved(uint64_t fork_epoch, const struct topology_record *record) {
    return fork_epoch != 0 && record->epoch < fork_epoch + RECOVERY_JUMP / 2;
}

#endif
