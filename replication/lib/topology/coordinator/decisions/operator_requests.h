/* replication/lib/topology/coordinator/decisions/operator_requests.h - applies or queues the
 * changes that an operator asks for. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_DECISIONS_OPERATOR_REQUESTS_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_DECISIONS_OPERATOR_REQUESTS_H

#include "replication/lib/topology/coordinator/draft/batch.h"
#include "replication/lib/topology/coordinator/draft/draft.h"

/* A validated copy of a caller's changes. */
struct request_copy {
    struct batch batch;
    void *block;
    size_t block_bytes;
};

/* Fails with HENGE_INVALID or HENGE_NO_MEMORY. */
enum henge_status request_copy_make(struct memory *memory,
                                    const struct coordinator_changes *changes,
                                    struct request_copy *copy_out,
                                    char reason_out[HENGE_REASON_BYTES]);
void request_copy_release(struct memory *memory, struct request_copy *copy);
/* Applies or queues a batch; the draft has a base. `plan_out` may be NULL. */
enum henge_status requests_apply(struct draft *draft, struct batch batch,
                                 struct henge_topology_plan *plan_out);
/* Applies the first queued batch that may run, without publishing it, or drops it if it has become
 * impossible. */
enum henge_status requests_dequeue(struct draft *draft);
/* Refuses a request for which the record, which may be NULL, is not the expected one. */
enum henge_status requests_check_base(const struct draft *draft, struct batch batch,
                                      uint64_t if_epoch);

#endif
