/* intake.h - the operations that other threads have submitted to a shard (henge_replica_submit).
 * Only the shard's thread may call these functions. */
#ifndef SERVICES_REPLICA_INTAKE_H
#define SERVICES_REPLICA_INTAKE_H

#include "services/replica/plumbing/state.h"

/* Starts them, or completes them if they are rejected. */
void intake_step(struct henge_shard *shard);
/* Fails them, and rejects all later ones. With HENGE_OK, their callbacks do not run. */
void intake_close(struct henge_shard *shard, enum henge_status status);

/* submit.c. Reads the application's struct, and returns whether it is valid. Any thread. */
bool operation_read(const struct henge_replica *replica, const struct henge_operation *given,
                    struct henge_operation *operation_out);

#endif
