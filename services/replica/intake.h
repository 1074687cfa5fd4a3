/* intake.h - the operations that other threads have submitted to a shard (henge_replica_submit).
 * Only the shard's thread may call these functions. */
#ifndef SERVICES_REPLICA_INTAKE_H
#define SERVICES_REPLICA_INTAKE_H

#include "services/replica/plumbing/state.h"

/* Starts them, or completes them if they are rejected. */
void intake_step(struct henge_shard *shard);
/* Fails them, and rejects all later ones. With HENGE_OK, their callbacks do not run. */
void intake_close(struct henge_shard *shard, enum henge_status status);

/* --- submit.c --- */

/* These read the application's structs, and return whether they are valid. Any thread. */
bool operation_read(const struct henge_replica *replica, const struct henge_operation *given,
                    struct henge_operation *operation_out);
bool terms_read(const struct henge_operation *operation, const struct henge_terms *given,
                struct henge_terms *terms_out);
/* Any thread. Operations that were accepted before are still executed. */
static inline bool replica_is_stopping(const struct henge_replica *replica) {
    return counter_get(&replica->stop_timeout_ms) != 0;
}
/* Like henge_shard_submit_with, for what those functions have returned. `terms` may be NULL. */
enum henge_status operation_start(struct henge_shard *shard,
                                  const struct henge_operation *operation,
                                  const struct henge_terms *terms);

#endif
