/* bench/cluster/scenario/observer.h - records what the nodes of this process see.
 *
 * Polling thousands of views would disturb the nodes and miss short-lived flags. Instead, the
 * linker inserts hooks at the points that the simulator observes too, and the gossip threads append
 * each change to one queue. The cost is thus per change, and nothing is dropped. Any thread. */
#ifndef BENCH_CLUSTER_SCENARIO_OBSERVER_H
#define BENCH_CLUSTER_SCENARIO_OBSERVER_H

#include "bench/cluster/scenario/site.h"

/* Call this once, while the running nodes agree. */
void observer_start(void);
/* Sets the time and queues the observation. */
void observer_record(struct observation observation);
size_t observer_drain(struct observation *observations_out, size_t capacity);

#endif
