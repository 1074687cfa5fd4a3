/* gather.h - assembles the pages that the application requests from this shard (henge/scan.h). Only
 * the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_SCANS_GATHER_H
#define REPLICATION_LIB_REPLICA_SCANS_GATHER_H

#include "henge/scan.h"

void gathers_init(struct henge_shard *shard);
/* The scan is valid, and has its defaults. Returns false if there is no capacity for it. */
bool gather_begin(struct henge_shard *shard, const struct henge_scan *scan, uint64_t now_ns);
/* Call this after dispatch_end_all, with the same status. */
void gathers_end_all(struct henge_shard *shard, enum henge_status status);

#endif
