/* ring/partitions.h - assigns fixed partitions of the hash space to members.
 *
 * A table has `partitions` rows of `replicas` member indexes, in preference order. Row p covers the
 * hashes whose top bits are p. Every function is pure and uses only integers, so its result is the
 * same on every machine. Any thread.
 *
 * An assigned table obeys the ring's rules. With M members of nonzero weight in Z zones, each row
 * has min(replicas, M) distinct owners followed by PARTITION_NO_OWNER, and its first
 * min(replicas, Z) owners are in distinct zones. As in the ring, regions play no part.
 *
 * Each row is also spread evenly over the zones (zone_rounds.h). Exceptions are may_be_uneven,
 * and a layout in which some member has only_fills: a row that was uneven may then stay so, but
 * gets no worse. */
#ifndef RING_PARTITIONS_H
#define RING_PARTITIONS_H

#include "base/memory.h"
#include "henge/ring.h"

enum {
    PARTITIONS_MAX = 1 << 16,
    PARTITION_NO_OWNER = 0xffff,
    PARTITION_PEERS_MAX = 30 /* with up to three replicas; the bound grows with more */
};

struct partition_member {
    const char *zone; /* NULL counts as empty */
    uint16_t weight;  /* 0: owns nothing */
    bool only_fills;  /* it fills vacancies, but takes no partition from another member */
    bool is_filling;  /* it is known to be growing, even if it is close to its share */
};

struct partition_layout {
    const struct partition_member *members;
    uint32_t members_count; /* below PARTITION_NO_OWNER */
    uint32_t replicas;      /* 1..HENGE_ROUTE_OWNERS_MAX */
    uint32_t partitions;    /* a power of two, at most PARTITIONS_MAX */
    bool may_be_uneven;     /* rows only have to span the zones */
    /* Changes few first owners, instead of balancing them for a failover. The previous table must
     * be complete, and at least `replicas` members must have a weight. */
    bool keeps_order;
};

/* Turns the previous table into the next, in place, moving as few replicas as it can. An entry that
 * names no member of nonzero weight is a vacancy, so the previous table of a new cluster is all
 * PARTITION_NO_OWNER. A member of nonzero weight owns nothing if its share is below one partition.
 *
 * Returns HENGE_INVALID for a layout outside the limits above, or HENGE_NO_MEMORY. The table is
 * then unchanged. */
enum henge_status partitions_assign(struct memory *memory, const struct partition_layout *layout,
                                    uint16_t *table);

/* Returns the number of partitions that these members need for an even load, and at least
 * layout->partitions, which is 0 for a new cluster. The coordinator splits the table to this size
 * before each call of partitions_assign. Partitions are never merged. */
uint32_t partitions_needed(const struct partition_layout *layout);

/* Splits a table of `from` rows into one of `to` rows, in place. Both are powers of two, and the
 * table has capacity for `to` rows. Every hash keeps its owners. */
void partitions_split(uint16_t *table, uint32_t replicas, uint32_t from, uint32_t to);

/* Loads are those of the busiest member, in thousandths of its weighted share, rounded up. */
struct partition_limits {
    uint32_t zones;             /* with a member of nonzero weight */
    uint32_t zones_permille;    /* the replica load that unequal zones or weights force */
    uint32_t rounding_permille; /* the primary load that whole partitions force */
};

/* Reports the imbalance that no table can avoid in this layout. 1000 means none. Fails as
 * partitions_assign does. */
enum henge_status partitions_limits(struct memory *memory, const struct partition_layout *layout,
                                    struct partition_limits *limits_out);

#endif
