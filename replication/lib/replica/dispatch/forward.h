/* forward.h - sends a key's operations to its primary, and receives those of other shards.
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_DISPATCH_FORWARD_H
#define REPLICATION_LIB_REPLICA_DISPATCH_FORWARD_H

#include "replication/lib/replica/requests/requests.h"

void forward_init(struct henge_shard *shard);
/* Chooses a batch, and sends it to queue->primary. */
void forward_begin(struct henge_shard *shard, struct key_queue *queue);
/* Stops waiting for the answer. The batch is retried if it only reads, and fails otherwise. */
void forward_abandon(struct henge_shard *shard, struct key_queue *queue);
/* Stops waiting for a batch of puts if a later put overwrites them. Returns false otherwise. */
bool forward_supersede(struct henge_shard *shard, struct key_queue *queue);
void forward_receive(struct henge_shard *shard, const struct request *request,
                     struct respondent respondent);
void forward_free(struct henge_shard *shard);

#endif
