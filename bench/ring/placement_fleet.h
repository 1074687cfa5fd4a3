/* bench/ring/placement_fleet.h - a changing set of members, placed both by tokens and by
 * partitions, for bench/ring/placement.c. Functions exit the process if they fail. */
#ifndef BENCH_RING_PLACEMENT_FLEET_H
#define BENCH_RING_PLACEMENT_FLEET_H

#include "base/random.h"
#include "ring/partitions.h"
#include "core/managed/record/topology_record.h"

enum { FLEET_REPLICAS = 3, FLEET_ZONES_MAX = 16, FLEET_MEMBERS_MAX = 5000, FLEET_SLOTS = 6000 };

enum fleet_change { FLEET_JOIN, FLEET_DRAIN, FLEET_WEIGHT };

struct fleet {
    struct memory memory;
    struct random random;
    uint32_t size, zones, weight_max; /* the number of members stays within a tenth of `size` */
    struct partition_layout layout;

    struct partition_member members[FLEET_SLOTS];
    uint8_t zone_of[FLEET_SLOTS];
    char names[FLEET_SLOTS][16];
    uint16_t table[PARTITIONS_MAX * FLEET_REPLICAS];

    /* The last change. */
    uint32_t changed;       /* the member */
    uint16_t former_weight; /* its weight before */
    uint16_t former_table[PARTITIONS_MAX * FLEET_REPLICAS];
    double planning_ms;
};

[[noreturn]] void fleet_fail(const char *what);
void *fleet_allocate(size_t count, size_t size); /* zeroed; release it with free */

/* Creates a cluster of members with weight 1. Release it with free. */
struct fleet *fleet_create(uint32_t size, uint32_t zones, uint32_t weight_max, uint64_t seed);
/* Makes and plans a random change. Joins go to the lightest zone, and drains to the heaviest. */
enum fleet_change fleet_change(struct fleet *fleet);
/* Raises weights, one change at a time, until all zones weigh the same. */
void fleet_equalize_zones(struct fleet *fleet);

/* Fills in a record whose current ring precedes the last change, and whose next ring follows it.
 * It has as many fences and history entries as a record can. It is valid until the next call. */
void fleet_record(struct fleet *fleet, bool is_partitioned, struct topology_record *record_out);
struct henge_ring *fleet_ring(struct fleet *fleet, bool is_partitioned,
                              enum henge_ring_which which);

#endif
