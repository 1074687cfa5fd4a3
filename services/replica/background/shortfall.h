/* shortfall.h - finds the keys of a range for which this shard lists a version that it does not
 * store, so that restore.c can leave them damaged.
 *
 * A search covers every entry that is listed from its beginning to its end. The versions that it
 * finds stored may not be durable yet. Only the shard's thread may call these functions. */
#ifndef SERVICES_REPLICA_BACKGROUND_SHORTFALL_H
#define SERVICES_REPLICA_BACKGROUND_SHORTFALL_H

#include "services/replica/state/state.h"

struct shortfall; /* opaque */

typedef void shortfall_ended(struct henge_shard *shard, void *owner, bool is_complete);

/* Returns NULL if out of memory. Otherwise a later poll calls `ended` once. */
struct shortfall *shortfall_begin(struct henge_shard *shard, struct hash_range range,
                                  shortfall_ended *ended, void *owner);
/* Returns the first range of such keys' hashes that ends at or after this hash, or NULL. */
const struct hash_range *shortfall_next(const struct shortfall *shortfall, uint64_t hash);
/* NULL is ignored. */
void shortfall_destroy(struct henge_shard *shard, struct shortfall *shortfall);

#endif
