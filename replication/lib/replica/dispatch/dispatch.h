/* dispatch.h - starts the attempts at each key's operations, and enforces their deadlines.
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_DISPATCH_DISPATCH_H
#define REPLICATION_LIB_REPLICA_DISPATCH_DISPATCH_H

#include "replication/lib/replica/requests/requests.h"

/* Starts the scheduled batches. Returns false if there were none. */
bool dispatch_scheduled(struct henge_shard *shard);
/* Starts the turn now if it is the first in its queue, which may end it. */
void dispatch_turn(struct henge_shard *shard, const struct turn *turn);
/* Reviews the keys that are due: retries them, expires operations and ends obsolete attempts. */
void dispatch_tick(struct henge_shard *shard);
/* Makes all keys due. Call it when the epoch changes. */
void dispatch_wake_all(struct henge_shard *shard);
/* Returns true if this shard, as a primary, has a write whose outcome is undecided. */
bool dispatch_is_writing(const struct henge_shard *shard);
/* Fails all operations. With HENGE_OK, frees them without running their callbacks. */
void dispatch_end_all(struct henge_shard *shard, enum henge_status status);

#endif
