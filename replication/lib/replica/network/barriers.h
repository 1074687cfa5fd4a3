/* barriers.h - asks other shards for their epoch, on behalf of the reads that are waiting.
 *
 * A waiter is decided only by a barrier that was sent after it began to wait. Only the shard's
 * thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_NETWORK_BARRIERS_H
#define REPLICATION_LIB_REPLICA_NETWORK_BARRIERS_H

#include "replication/lib/replica/network/peers.h"

enum { LINK_BARRIERS_MAX = 24 }; /* in flight */

void barriers_init(struct henge_shard *shard, barrier_handler *decide);
/* The handler is called once for the waiter, unless list_remove withdraws it first. */
void barrier_await(struct henge_shard *shard, struct peer_link *target, struct list_link *waiter);
/* Sends the barriers that are due. */
void barriers_send(struct henge_shard *shard);
/* Returns when the next barrier is due, or TIME_NEVER. */
uint64_t barriers_due_ns(const struct henge_shard *shard);
/* All waiters must have been withdrawn. */
void barriers_free(struct henge_shard *shard);

#endif
