/* parcel_handler.h - handles the parcels that reach a shard (network/parcels.h). Only the shard's
 * thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_DISPATCH_PARCEL_HANDLER_H
#define REPLICATION_LIB_REPLICA_DISPATCH_PARCEL_HANDLER_H

#include "replication/lib/replica/network/parcels.h"

/* Executes or sends on the requests of other shards, and delivers the answers to this one's. */
void handoff_receive(struct henge_shard *shard);
/* Call this after the events from the network, and before parcels_flush. */
void handoff_withhold(struct henge_shard *shard);
/* Call this at the end of each poll. */
void handoff_step(struct henge_shard *shard);

#endif
