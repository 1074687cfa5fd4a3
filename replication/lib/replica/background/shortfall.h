/* shortfall.h - finds out which of the writes that a shard had listed in a damaged range have not
 * come back with the copies from other owners, so that restore.c can leave their keys damaged.
 *
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_BACKGROUND_SHORTFALL_H
#define REPLICATION_LIB_REPLICA_BACKGROUND_SHORTFALL_H

#include "replication/lib/replica/state/state.h"

struct shortfall; /* opaque */

typedef void shortfall_ended(struct henge_shard *shard, void *owner, bool is_complete);

/* Notes the entries of the range that have a version below the floor. Call it before the copies,
 * since a write that is settled later may reach a source after them. It takes O(entries) time, and
 * returns NULL if out of memory. */
struct shortfall *shortfall_create(struct henge_shard *shard, struct hash_range range,
                                   uint64_t floor);
/* Looks up those keys. A later poll calls `ended` once. The versions that it finds may not be
 * durable yet. */
void shortfall_check(struct henge_shard *shard, struct shortfall *shortfall, shortfall_ended *ended,
                     void *owner);
/* Returns the first range of lacking keys' hashes that ends at or after this hash, or NULL. */
const struct hash_range *shortfall_next(const struct shortfall *shortfall, uint64_t hash);
/* NULL is ignored. */
void shortfall_destroy(struct henge_shard *shard, struct shortfall *shortfall);

#endif
