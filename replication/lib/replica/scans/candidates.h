/* candidates.h - the keys that one part of a page may return, in the order of the scan.
 *
 * They are the records that the storage has listed, and the keys that a watch has found. Rule 2
 * vouches for some, and the others are left to gets. Only the shard's thread may use them. */
#ifndef REPLICATION_LIB_REPLICA_SCANS_CANDIDATES_H
#define REPLICATION_LIB_REPLICA_SCANS_CANDIDATES_H

#include "replication/lib/replica/recovery/watch.h"
#include "replication/lib/replica/scans/part_wire.h"

struct part;

struct candidate {
    struct henge_entry entry;
    enum { CANDIDATE_UNKNOWN = 0, CANDIDATE_PRESENT, CANDIDATE_ABSENT } state;
    /* For its get. */
    struct part *part;
    struct byte_buffer value;
    struct henge_key_info info;
};

struct candidates {
    struct candidate *items;
    size_t count, capacity;
    /* What the caller provides. The candidates point into the buffers. */
    struct listing listing;
    struct byte_buffer stored;  /* the listing's records */
    struct byte_buffer unknown; /* a listing in no order, of the keys that need a get */

    bool is_reverse, keeps_groups;
    bool is_last;         /* they cover all that was requested */
    struct position next; /* otherwise, where the scan continues */
};

/* Takes the results of a scan that has completed, and of its watch, which has ended. */
void candidates_take(struct henge_shard *shard, struct candidates *candidates,
                     const struct part_request *request, struct henge_storage_call *call,
                     struct watch *watch);
/* Makes the candidates of them. With a quorum, the shard has been ready throughout, and may vouch
 * for its records. Returns false if out of memory. */
bool candidates_choose(struct henge_shard *shard, struct candidates *candidates,
                       const struct part_request *request, const struct henge_quorum *quorum);
/* Returns the first index from this one on at which the part may end. */
size_t candidates_boundary(const struct candidates *candidates, size_t index);
/* Leaves the candidates from this index on to the next part, and the rest of a group that has to be
 * kept whole. At least one must remain. */
void candidates_cut(struct henge_shard *shard, struct candidates *candidates, size_t index);
/* Ends the part as soon as it may, once its entries have this size. */
void candidates_limit(struct henge_shard *shard, struct candidates *candidates, size_t bytes);
/* Writes the answer, once no candidate is unknown. Returns false if out of memory. */
bool candidates_answer(struct henge_shard *shard, const struct candidates *candidates,
                       struct byte_buffer *answer);
void candidates_free(struct henge_shard *shard, struct candidates *candidates);

#endif
