/* intake.h - the operations and scans that other threads have submitted to a shard.
 * Only the shard's thread may call these functions, unless they say otherwise. */
#ifndef REPLICATION_LIB_REPLICA_INTAKE_H
#define REPLICATION_LIB_REPLICA_INTAKE_H

#include "henge/scan.h"
#include "replication/lib/replica/state/state.h"

/* Starts them, or completes them if they are rejected. */
void intake_step(struct henge_shard *shard);
/* Fails them, and rejects all later ones. With HENGE_OK, their callbacks do not run. */
void intake_close(struct henge_shard *shard, enum henge_status status);

/* --- shard.c --- */

extern thread_local bool is_polling_shard;

/* --- scan.c --- */

/* Reads the application's struct with its defaults, and returns whether it is valid. Any thread. */
bool scan_read(const struct henge_replica *replica, const struct henge_scan *given,
               struct henge_scan *scan_out);
/* Like henge_shard_scan, for what scan_read has returned. The timeout runs from submitted_ns. */
enum henge_status scan_start(struct henge_shard *shard, const struct henge_scan *scan,
                             uint64_t submitted_ns);

/* --- submit.c --- */

/* Returns false if the application's struct lacks its size. Any thread. */
bool operation_copy(const struct henge_operation *given, struct henge_operation *operation_out);
/* These read the application's structs, and return whether they are valid. Any thread. */
bool operation_read(const struct henge_replica *replica, const struct henge_operation *given,
                    struct henge_operation *operation_out);
bool terms_read(const struct henge_operation *operation, const struct henge_terms *given,
                struct henge_terms *terms_out);
/* Any thread. Operations that were accepted before are still executed. */
static inline bool replica_is_stopping(const struct henge_replica *replica) {
    return counter_get(&replica->stop_timeout_ms) != 0 && !replica_is_stop_held(replica);
}
/* Like henge_shard_submit_with, for what those functions have returned. `terms` may be NULL. */
enum henge_status operation_start(struct henge_shard *shard,
                                  const struct henge_operation *operation,
                                  const struct henge_terms *terms);

#endif
