/* commit.h - applies and syncs the batches of batch.h, and answers each write once it is durable.
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_STORAGE_COMMIT_H
#define REPLICATION_LIB_REPLICA_STORAGE_COMMIT_H

#include "replication/lib/replica/storage/batch.h"

void commit_init(struct henge_shard *shard);
/* Saves the last state again, unless other writes are in flight. This tests the disk. */
void commit_save_again(struct henge_shard *shard);
bool commit_is_due(const struct henge_shard *shard);
/* Starts the next write and the next sync, unless one is already in flight. */
void commit_step(struct henge_shard *shard);
void commit_free(struct henge_shard *shard);

#endif
