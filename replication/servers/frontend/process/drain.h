/* drain.h - watches a drain that SIGTERM has begun. Use it on the thread that polls shard 0.
 *
 * A cluster never goes below its replica count. When several members drain together, as in a
 * shutdown of the whole cluster, the last ones are refused, and have to stop with their keys. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_DRAIN_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_DRAIN_H

#include <henge/henge.h>
#include <henge/replica.h>

struct drain {
    uint64_t began_ns, check_ns, report_ns;
    unsigned refusals; /* consecutive checks that found no member to spare */
};

void drain_begin(struct drain *drain, uint64_t now);
/* Call it about once a second, or more often. It reports a long drain on stderr. Returns false
 * if it has withdrawn a refused one, after which the member has to stop. */
bool drain_watch(struct drain *drain, struct henge_node *node, struct henge_reader *reader,
                 struct henge_replica *replica, uint64_t now);
/* The same in gossip mode, where the node withdraws the drain by itself. */
bool drain_watch_gossip(struct henge_reader *reader);
#endif
