/* replication/lib/topology/coordinator/rings/planned_tables.c - see planned_tables.h. */
#include "replication/lib/topology/coordinator/rings/planned_tables.h"

static size_t block_bytes(const struct topology_table *table) {
    return sizeof(struct planned_table) +
           (size_t)table->partitions * table->width * sizeof(*table->ids);
}

struct planned_table *planned_table_create(struct memory *memory, uint64_t digest,
                                           struct topology_table shape) {
    struct planned_table *planned = memory_alloc(memory, block_bytes(&shape), HENGE_MEMORY_RING);
    if (planned != NULL) {
        shape.ids = (uint16_t *)(void *)(planned + 1);
        *planned = (struct planned_table){.digest = digest, .table = shape};
    }
    return planned;
}

void planned_tables_trim(struct planned_table **list, struct memory *memory, uint32_t kept) {
    for (; *list != NULL && kept > 0; kept--) {
        list = &(*list)->older;
    }
    while (*list != NULL) {
        struct planned_table *planned = *list;
        *list = planned->older;
        memory_release(memory, planned, block_bytes(&planned->table), HENGE_MEMORY_RING);
    }
}
