/* stripes.h - copies a range from one source, with enough pages in flight to hide the latency.
 *
 * A copy (copy.c) has one request in flight. If that cannot use up the bandwidth budget, the rest
 * of its range is split into stripes, which are copied concurrently. The stripes never overlap, and
 * together they cover all that remains. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_BACKGROUND_STRIPES_H
#define REPLICATION_LIB_REPLICA_BACKGROUND_STRIPES_H

#include "replication/lib/replica/background/background.h"

/* No stripe is added while a shard runs this many, but every range gets at least one. */
enum { STRIPES_MAX = 32 };

struct stripes;

/* These behave like the functions of a copy. A run ends once every stripe has completed or failed,
 * and only a run that has failed may be followed by another. */
struct stripes *stripes_create(struct henge_shard *shard, const struct copy_options *options);
void stripes_run(struct henge_shard *shard, struct stripes *stripes);
bool stripes_had_verified_source(const struct stripes *stripes);
void stripes_destroy(struct henge_shard *shard, struct stripes *stripes);

#endif
