/* bench/cluster/ranks/world.h - messages between the ranks of an MPI job.
 *
 * MPICH is loaded only when a launcher has started several ranks, so the benchmark runs without
 * it. Its blocking calls spin, which would take a CPU from the nodes, so none of them is used.
 * One thread at a time. A failed transfer is reported with its peer, and aborts the job. */
#ifndef BENCH_CLUSTER_RANKS_WORLD_H
#define BENCH_CLUSTER_RANKS_WORLD_H

#include "bench/cluster/ranks/parcel.h"

/* Returns NULL, or the reason why MPI is not available. */
const char *world_open(uint32_t *rank_out, uint32_t *ranks_out);
/* Every rank must call it, once world_is_busy is false. MPI shuts down when the process exits. */
void world_close(void);
/* Asks the launcher to kill all ranks, after giving it time to forward what has been printed. */
[[noreturn]] void world_abort(void);

/* Takes ownership of the parcel. */
void world_send(struct parcel *parcel);
/* Advances the transfers. Returns a parcel that has arrived, in any order, or NULL. */
struct parcel *world_poll(void);
/* Whether a transfer is in progress. */
bool world_is_busy(void);

#endif
