/* bench/ring/route_placement.h - how well the ring and Maglev place three replicas in three zones.
 *
 * Maglev defines only one owner. Here the others are those of the next table entries that are in
 * distinct zones, which is the ring's rule. All ranges and entries are added up; no keys are
 * drawn. */
#ifndef BENCH_RING_ROUTE_PLACEMENT_H
#define BENCH_RING_ROUTE_PLACEMENT_H

#include "bench/common/report.h"
#include "bench/ring/lookup_peers.h"

enum { ROUTE_REPLICAS = 3, ROUTE_PLACEMENT_ROWS = 4 };

/* Writes the owners of a table entry, and returns their number. */
size_t maglev_owners(const struct peers *peers, size_t entry, uint32_t owners_out[ROUTE_REPLICAS]);

/* For the members of route_node.h: the highest replica load relative to the mean, and the copies
 * that a join moves relative to those that the new member receives. False if out of memory. */
bool route_placement_measure(const struct peers *peers,
                             struct report_row rows_out[ROUTE_PLACEMENT_ROWS]);

#endif
