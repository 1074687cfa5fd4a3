/* epoch_file.h - NAME.storage in data_dir: an epoch that all storages have saved.
 *
 *     DISK_ID EPOCH       16 hexadecimal digits each
 *
 * A storage with an earlier epoch was restored without data_dir, and lacks acknowledged writes.
 * The file is only a lower bound, so it is not synced, and a missing or damaged one is ignored.
 * Shard 0's thread; blocks for the disk. */
#ifndef SERVICES_REPLICA_MEMBER_EPOCH_FILE_H
#define SERVICES_REPLICA_MEMBER_EPOCH_FILE_H

#include "henge/config.h"

/* Returns 0 if there is no valid file for this disk. */
uint64_t epoch_file_read(const struct henge_config *config, uint64_t disk_id);
/* Returns false if the file could not be written. */
bool epoch_file_write(const struct henge_config *config, uint64_t disk_id, uint64_t epoch);

#endif
