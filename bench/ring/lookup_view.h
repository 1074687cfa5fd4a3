/* bench/ring/lookup_view.h - a node's view under a managed topology, for timing lookups. */
#ifndef BENCH_RING_LOOKUP_VIEW_H
#define BENCH_RING_LOOKUP_VIEW_H

#include "henge/reader.h"

struct managed_node;
struct topology_record;

/* Creates a node that has adopted a record of `members` members with 100 virtual nodes each, in
 * three zones. If it is degraded, one member in 20 is down (at least one), and there is one fence
 * for every four virtual nodes, up to the limit. NULL: that failed. */
struct managed_node *managed_node_create(size_t members, bool is_degraded);
/* The same, for any record. */
struct managed_node *managed_node_of_record(const struct topology_record *record);
/* NULL is ignored. */
void managed_node_destroy(struct managed_node *node);
const struct henge_view *managed_node_view(const struct managed_node *node);

#endif
