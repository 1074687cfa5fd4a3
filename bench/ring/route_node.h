/* bench/ring/route_node.h - a real node whose view lists members that do not exist.
 *
 * The node has no threads and no sockets. It is not polled once it has the members, so it never
 * notices that they do not answer. */
#ifndef BENCH_RING_ROUTE_NODE_H
#define BENCH_RING_ROUTE_NODE_H

#include "henge/henge.h"

enum { ROUTE_VNODES = 100, ROUTE_ZONES = 3, ROUTE_MEMBERS_MAX = 10000 };

#define ROUTE_ROLE "store" /* of all members but the node itself */

enum route_ring { ROUTE_GOSSIP, ROUTE_INSTALLED, ROUTE_TABLE };

/* The joiners come in addition to the members. The other states are those of the first members. */
struct route_cluster {
    size_t members, joining, draining, down, not_serving;
    enum route_ring ring;
    bool has_role; /* the node also builds the rings of ROUTE_ROLE */
};

struct route_node {
    struct henge_runtime *runtime;
    struct henge_node *node;
    struct henge_reader *reader;
};

struct henge_address route_member_address(size_t index);

/* The members have 100 virtual nodes each and are in three zones. The node is in the zone of member
 * 0. The first `down` are suspected. Returns false on failure. Close the node in either case. */
bool route_node_open(struct route_node *router, size_t members, size_t down);
bool route_node_open_as(struct route_node *router, const struct route_cluster *cluster);
/* Makes a nearby lookup, and lets the node build its table for them. Returns false on failure. */
bool route_node_use_nearby(struct route_node *router);
/* Changes the node's weight, and publishes the new ring. Returns false on failure. */
bool route_node_set_weight(struct route_node *router, unsigned weight);
void route_node_close(struct route_node *router);

#endif
