/* findings.h - what the owners have answered to a READ round, and whether that is enough.
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_REQUESTS_FINDINGS_H
#define REPLICATION_LIB_REPLICA_REQUESTS_FINDINGS_H

#include "replication/lib/replica/requests/requests.h"

/* A zeroed struct has none. In the sets, bit i stands for the quorum's slots[i]. */
struct findings {
    bool is_background; /* then any storage that may be outdated counts as unverified */
    uint32_t unverified;
    uint32_t broken;          /* their storages have failed, so they are not waited for */
    struct byte_buffer newer; /* the newest record of the other owners that are unverified */
};

/* Takes the answer of quorum->slots[index], and keeps a verified record in result->newer if it is
 * the newest so far. Returns whether the answer is a vote. */
bool findings_add(struct henge_shard *shard, struct findings *findings,
                  const struct henge_quorum *quorum, uint32_t index, const struct answer *answer,
                  struct round_result *result);
/* Call this once the votes form a quorum. Returns whether the round may end, and then completes
 * result->newer. With `has_stalled`, the owners that have yet to answer count as unavailable. */
bool findings_conclude(struct henge_shard *shard, struct findings *findings,
                       const struct henge_quorum *quorum, uint64_t hash, bool has_stalled,
                       struct round_result *result);

#endif
