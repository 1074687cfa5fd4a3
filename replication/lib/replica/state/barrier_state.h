/* barrier_state.h - the state of network/barriers.c. Only the shard's thread uses it. */
#ifndef REPLICATION_LIB_REPLICA_STATE_BARRIER_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_BARRIER_STATE_H

#include "replication/lib/replica/memory/lists.h"
#include <stdint.h>

struct henge_shard;

/* `epoch` is the one in which the target admits requests, or 0 if the barrier has failed. */
typedef void barrier_handler(struct henge_shard *shard, struct list_link *waiter, uint64_t epoch);

struct link_barriers {
    struct list_link waiters; /* for the next barrier */
    struct list_link link;    /* in barriers.links */
    uint32_t in_flight;
    uint64_t sent_ns;       /* of the latest barrier */
    uint64_t round_trip_ns; /* of the latest one that was answered */
};

struct barriers {
    struct list_link links;     /* those with a barrier to send */
    struct list_link in_flight; /* oldest first */
    barrier_handler *decide;
};

#endif
