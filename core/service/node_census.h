/* core/service/node_census.h - runs a census (census.h) for an application
 * thread. The gossip thread appends answers to an array, and one application thread,
 * which has entered the node, reads them. A node has at most one census at a time. */
#ifndef CORE_SERVICE_NODE_CENSUS_H
#define CORE_SERVICE_NODE_CENSUS_H

#include "core/queues/control.h"
#include "membership/state/settings.h"
#include "membership/state/topology_blob.h"

struct node_census;

struct census_answer {
    uint32_t index;        /* index into name_hashes */
    struct topology_id id; /* all 0 if the member currently holds no record */
};

/* Queries the given members, which may include this node, until node_census_end. wake_fd is an
 * eventfd, or -1. It is signaled by the first answer, and again by the first answer after
 * node_census_next has returned false. Returns HENGE_BUSY if the node is already running a census,
 * and may also return HENGE_STOPPED or HENGE_NO_MEMORY. [may block] */
enum henge_status node_census_begin(struct henge_node *node, enum census_kind kind,
                                    const uint64_t *name_hashes, uint32_t count, int wake_fd,
                                    struct node_census **census_out);
/* Takes the next answer; each member answers at most once. [wait-free] */
bool node_census_next(struct node_census *census, struct census_answer *answer_out);
/* Frees the census, which may be NULL. The node may have stopped. Pass a NULL node if it no longer
 * exists in this process. [may block] */
void node_census_end(struct henge_node *node, struct node_census *census);

/* Gossip thread: carries out CONTROL_CENSUS. */
enum henge_status node_census_control(const struct control *control, uint64_t now_ns);

#endif
