/* list_file.h - hands the list to the next process, so that a graceful stop needs no rescan even if
 * some keys are unsettled (rule 5). The shard's thread only; these functions block. */
#ifndef REPLICATION_LIB_REPLICA_RECOVERY_LIST_FILE_H
#define REPLICATION_LIB_REPLICA_RECOVERY_LIST_FILE_H

#include "replication/lib/replica/recovery/recovery.h"

/* Call this when the shard will start no more writes. */
void list_file_save(struct henge_shard *shard);
/* Returns true if it has listed all that the previous process had listed at its end, and then says
 * whether that process has sealed this storage. */
bool list_file_load(struct henge_shard *shard, bool *is_sealed_out);

#endif
