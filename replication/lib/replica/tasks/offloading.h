/* offloading.h - makes a shard the owner of the jobs that must not run on its thread. */
#ifndef REPLICATION_LIB_REPLICA_TASKS_OFFLOADING_H
#define REPLICATION_LIB_REPLICA_TASKS_OFFLOADING_H

#include "replication/lib/replica/state/state.h"

static inline void offloading_wake(void *messenger) {
    messenger_wake(messenger);
}

static inline struct offload_owner shard_offloading(const struct henge_shard *shard) {
    return (struct offload_owner){henge_node_runtime(shard->replica->node), offloading_wake,
                                  shard->messenger};
}

#endif
