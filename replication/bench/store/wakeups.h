/* replication/bench/store/wakeups.h - reads from memory what a member's event loop would learn from
 * polling its descriptors, which saves a system call each time that it runs. */
#ifndef REPLICATION_BENCH_STORE_WAKEUPS_H
#define REPLICATION_BENCH_STORE_WAKEUPS_H

#include "henge/node.h"

/* Whether shard 0 has to be polled for the topology, which is the node's only subscriber. */
bool wakeups_has_events(const struct henge_node *node);
/* henge_topology_status.is_ready, without the copy of the record that a status takes. */
bool wakeups_is_ready(const struct henge_node *node);

#endif
