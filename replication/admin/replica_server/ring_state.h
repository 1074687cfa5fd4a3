/* ring_state.h - `henge drain` and `henge activate` for a member of a replicated store. kv and
 * rocks compile it too. Any thread. */
#ifndef REPLICATION_ADMIN_REPLICA_SERVER_RING_STATE_H
#define REPLICATION_ADMIN_REPLICA_SERVER_RING_STATE_H

#include <henge/henge.h>

/* Moves the member to the ring state ACTIVE or DRAINING. A drain must leave `replicas` owners; 0
 * means that the cluster has not formed yet. Explains HENGE_REFUSED in reason_out. */
enum henge_status ring_state_change(struct henge_node *node, enum henge_ring_state state,
                                    uint32_t replicas, char *reason_out, size_t reason_bytes);

#endif
