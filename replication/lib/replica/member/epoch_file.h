/* epoch_file.h - NAME.storage in data_dir: an epoch that all storages have saved.
 *
 *     DISK_ID EPOCH       16 hexadecimal digits each
 *
 * A storage with an earlier epoch was restored without data_dir, and lacks acknowledged writes.
 * The file is only a lower bound, so it is not synced, and a missing or damaged one is ignored.
 * Shard 0's thread. */
#ifndef REPLICATION_LIB_REPLICA_MEMBER_EPOCH_FILE_H
#define REPLICATION_LIB_REPLICA_MEMBER_EPOCH_FILE_H

#include "replication/lib/replica/state/state.h"

/* Returns 0 if there is no valid file for this disk. Blocks. */
uint64_t epoch_file_read(const struct henge_config *config, uint64_t disk_id);
/* Starts to write member.unwritten_epoch, if there is one, once the previous write has ended.
 * Also retries one that has failed. */
void epoch_file_step(struct henge_replica *replica);

#endif
