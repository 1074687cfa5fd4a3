/* bench/cluster/scenario/calls.h - the blocking calls on nodes that a scenario asks for.
 *
 * They run in the thread pool, so that they do not delay other actions. Each host's calls run in
 * order. As in the simulator, a request waits while its node is paused, and is dropped if the node
 * exits first. Main thread only. */
#ifndef BENCH_CLUSTER_SCENARIO_CALLS_H
#define BENCH_CLUSTER_SCENARIO_CALLS_H

#include <stdint.h>

enum call_kind { CALL_CREATE, CALL_DESTROY, CALL_JOIN, CALL_LEAVE, CALL_METADATA };

/* Takes over the running nodes. `on_created` is called for each of them, for each later one, and
 * for each server that is running now. */
void calls_open(void (*on_created)(uint32_t host));
/* Waits for the calls in flight, and discards the others. */
void calls_close(void);
/* Queues a call. `seed` is the host to join through. Returns false, and does nothing, if the host
 * has no node, or already has one for CALL_CREATE. */
bool calls_add(enum call_kind kind, uint32_t host, uint32_t seed);
/* Whether the host will have a node once its queued calls have run. */
bool calls_has_node(uint32_t host);
/* Completes and starts calls, without blocking. Returns false once there is nothing to do. */
bool calls_step(void);

#endif
