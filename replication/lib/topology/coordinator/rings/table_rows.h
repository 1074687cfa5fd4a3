/* replication/lib/topology/coordinator/rings/table_rows.h - reads and compares the rows of
 * partition tables. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_RINGS_TABLE_ROWS_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_RINGS_TABLE_ROWS_H

#include "core/managed/record/topology_record.h"
#include <string.h>

/* Returns the row that covers a partition of a table with `partitions` rows, or more. */
static inline uint16_t *table_row(const struct topology_table *table, uint32_t partition,
                                  uint32_t partitions) {
    const int shift = __builtin_ctz(partitions) - __builtin_ctz(table->partitions);
    return table->ids + (size_t)(partition >> shift) * table->width;
}

static inline void row_copy(const struct topology_table *table, uint32_t partition,
                            const uint16_t *row) {
    memcpy(table->ids + (size_t)partition * table->width, row, table->width * sizeof(*row));
}

/* Returns the first partition, from `first` on, whose row in `to` differs from that in `from`, or
 * else to->partitions. The tables have the same width, and `from` has no more partitions. */
static inline uint32_t table_next_difference(const struct topology_table *from,
                                             const struct topology_table *to, uint32_t first) {
    for (; first < to->partitions; first++) {
        const uint16_t *before = table_row(from, first, to->partitions);
        const uint16_t *after = to->ids + (size_t)first * to->width;
        for (uint32_t rank = 0; rank < to->width; rank++) {
            if (before[rank] != after[rank]) {
                return first;
            }
        }
    }
    return to->partitions;
}

#define FOR_EACH_DIFFERENCE(partition, from, to)                                                   \
    for (uint32_t partition = table_next_difference(from, to, 0); (partition) < (to)->partitions;  \
         (partition) = table_next_difference(from, to, (partition) + 1))

#endif
