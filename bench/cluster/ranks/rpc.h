/* bench/cluster/ranks/rpc.h - calls from rank 0 to the other ranks, the workers.
 *
 * One thread of each rank runs rpc_run, and is the only one that uses MPI. Any thread may call the
 * other functions. A call never fails: if a rank stops responding, the whole job is aborted. */
#ifndef BENCH_CLUSTER_RANKS_RPC_H
#define BENCH_CLUSTER_RANKS_RPC_H

#include "bench/cluster/ranks/parcel.h"
#include <semaphore.h>

struct rpc {
    struct rpc *next;
    uint64_t id;
    uint64_t sent_ns, replied_ns;
    struct parcel *reply;
    sem_t done;
};

/* Exchanges messages until rpc_stop. A worker passes its handler, and rank 0 passes NULL. */
void rpc_run(void (*serve)(struct parcel *request));
/* Messages that are already queued are still sent. */
void rpc_stop(void);

/* Rank 0. The caller destroys the replies. */
void rpc_start(struct rpc *rpc, uint32_t rank, int operation, const void *data, size_t bytes);
struct parcel *rpc_wait(struct rpc *rpc);
struct parcel *rpc_call(uint32_t rank, int operation, const void *data, size_t bytes);
/* Calls all workers concurrently. `take`, which may be NULL, borrows each completed call. */
void rpc_broadcast(int operation, const void *data, size_t bytes,
                   void (*take)(void *context, const struct rpc *rpc), void *context);

/* A worker answers each request once. Takes ownership of both parcels. */
void rpc_reply(struct parcel *request, struct parcel *reply);

#endif
