/* ring/assignment/shares.h - computes how many replicas and primaries each member should have.
 *
 * Internal to partitions_assign. Shares are in proportion to weight, as far as the zone rules
 * allow. Any thread. */
#ifndef RING_ASSIGNMENT_SHARES_H
#define RING_ASSIGNMENT_SHARES_H

#include "ring/partitions.h"
#include "ring/zone_rounds.h"

enum { SHARE_ONE = 1 << 12 };        /* shares are fixed-point numbers of partitions */
enum { PARTITIONS_PER_MEMBER = 32 }; /* at least, until there are PARTITIONS_MAX */

struct member_share {
    const char *zone_name;
    uint16_t member, zone, weight;
    bool only_fills, is_filling;  /* as in struct partition_member */
    uint32_t replicas, primaries; /* at least 1 unless the weight is 0 */
};

struct partition_shares {
    struct member_share *of;      /* by member index */
    struct member_share *by_zone; /* the `owners` members of nonzero weight */
    uint32_t members_count, owners, zones;
    uint32_t width;  /* owners per partition */
    uint32_t spread; /* distinct zones per partition */
    struct zone_quota quota;
    bool are_zones_fixed; /* the quota leaves no choice of how many owners each zone has */
    bool is_relaxed;      /* see partition_shares_relax */
    bool spares_members;  /* some member has only_fills */
    uint64_t weight;
};

/* Fails as partitions_assign does. Release the result only after HENGE_OK. */
enum henge_status partition_shares_compute(struct memory *memory,
                                           const struct partition_layout *layout,
                                           struct partition_shares *shares_out);
/* Divides the replicas again, for rows that span all zones but need not be even. There must be
 * fewer zones than owners per partition. */
void partition_shares_relax(struct partition_shares *shares, uint32_t partitions);
void partition_shares_release(struct memory *memory, struct partition_shares *shares);

/* Returns the lowest possible primary load of the busiest member, in thousandths of its share. */
uint32_t partition_shares_rounding(const struct partition_shares *shares, uint32_t partitions);

#endif
