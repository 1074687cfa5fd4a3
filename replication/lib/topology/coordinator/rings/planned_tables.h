/* replication/lib/topology/coordinator/rings/planned_tables.h - owns the tables of partitions that
 * a coordinator has computed. Drafts borrow them, so the list is trimmed only between drafts. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_RINGS_PLANNED_TABLES_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_RINGS_PLANNED_TABLES_H

#include "core/managed/record/topology_record.h"

struct planned_table {
    struct planned_table *older;
    uint64_t digest;      /* of the goal that it was computed for */
    uint64_t rings_epoch; /* of the record on which it is based */
    uint32_t distance; /* partitions that differed from the current table when it was last used */
    struct topology_table table;
};

/* Allocates a table with the dimensions of `shape`. Returns NULL if out of memory. */
struct planned_table *planned_table_create(struct memory *memory, uint64_t digest,
                                           struct topology_table shape);
/* Frees all but the first `kept` tables of the list. */
void planned_tables_trim(struct planned_table **list, struct memory *memory, uint32_t kept);

#endif
