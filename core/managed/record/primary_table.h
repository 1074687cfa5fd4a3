/* core/managed/record/primary_table.h - finds a key's primary and fencing token in constant time.
 *
 * An index over one topology record, for rings whose slots are not roster indexes. It gives the
 * same answers as topology_record_primary. Building it costs O(members + fences) and does not
 * depend on the ring, so an epoch that only marks a member down is cheap. Once built, any thread
 * may read it. */
#ifndef CORE_MANAGED_RECORD_PRIMARY_TABLE_H
#define CORE_MANAGED_RECORD_PRIMARY_TABLE_H

#include "ring/primary_lookup.h"
#include "core/managed/record/topology_record.h"

enum { PRIMARY_TABLE_BUCKETS_MAX = 4 * TOPOLOGY_FENCES_MAX };

/* `slots` has the slot of each member of the roster. The record must outlive the table. Returns
 * false if out of memory. Call primary_table_deinit either way. */
bool primary_table_init(struct primary_table *table, struct memory *memory,
                        const struct topology_record *record, const uint16_t *slots);
/* A zeroed table is ignored. */
void primary_table_deinit(struct primary_table *table, struct memory *memory);

static inline uint32_t primary_table_index(const struct primary_table *table, uint32_t slot) {
    return slot < table->slots_count ? table->index_by_slot[slot] : (uint32_t)HENGE_NO_SLOT;
}

/* `ring` is the current ring of the table's record. A NULL table stands for gossip mode. */
struct primary_lookup primary_lookup_of(const struct primary_table *table,
                                        const struct henge_ring *ring,
                                        const _Atomic uint64_t *ready_epoch);

#endif
