/* read_part.h - reads one part of a page, on the primary of its hashes.
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_SCANS_READ_PART_H
#define REPLICATION_LIB_REPLICA_SCANS_READ_PART_H

#include "replication/lib/replica/requests/requests.h"

void parts_init(struct henge_shard *shard);
/* Like primary_begin, for a queue with is_part. */
void part_begin(struct henge_shard *shard, struct key_queue *queue);
void parts_free(struct henge_shard *shard);

#endif
