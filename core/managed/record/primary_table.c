/* core/managed/record/primary_table.c - see primary_table.h. */
#include "core/managed/record/primary_table.h"
#include "ring/ring_internal.h"
#include <string.h>

/* With this many buckets per fence, few lookups have to pass more than one fence. */
enum { BUCKETS_PER_FENCE = PRIMARY_TABLE_BUCKETS_MAX / TOPOLOGY_FENCES_MAX };

static size_t buckets_count(const struct primary_table *table) {
    return (size_t)1 << (64 - table->shift);
}

static size_t block_bytes(const struct primary_table *table) {
    return table->slots_count * (2 * sizeof(*table->up_since) + sizeof(*table->index_by_slot)) +
           buckets_count(table) * sizeof(*table->buckets);
}

static void fill_buckets(struct primary_table *table) {
    size_t bucket = 0;
    for (uint32_t fence = 0; fence < table->record->fences_count; fence++) {
        const size_t last = table->fences[fence].until >> table->shift;
        for (; bucket <= last; bucket++) {
            table->buckets[bucket] = (uint16_t)fence;
        }
    }
}

bool primary_table_init(struct primary_table *table, struct memory *memory,
                        const struct topology_record *record, const uint16_t *slots) {
    *table = (struct primary_table){.record = record, .fences = record->fences, .shift = 63};
    while (buckets_count(table) < (size_t)BUCKETS_PER_FENCE * record->fences_count) {
        table->shift--;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        table->slots_count = slots[i] < table->slots_count ? table->slots_count : slots[i] + 1U;
    }
    table->up_since = memory_alloc_zeroed(memory, block_bytes(table), HENGE_MEMORY_RING);
    if (table->up_since == NULL) {
        return false;
    }
    table->down_since = table->up_since + table->slots_count;
    table->index_by_slot = (uint16_t *)(void *)(table->down_since + table->slots_count);
    table->buckets = table->index_by_slot + table->slots_count;
    static_assert(HENGE_NO_SLOT == 0xffff, "can be written with memset");
    memset(table->index_by_slot, 0xff, table->slots_count * sizeof(*table->index_by_slot));
    /* A valid record has fewer than 2^16. NOLINTNEXTLINE(bugprone-too-small-loop-variable) */
    for (uint16_t i = 0; i < record->members_count; i++) {
        table->index_by_slot[slots[i]] = i;
        if (record->members[i].status == TOPOLOGY_UP) {
            (void)topology_record_primary_among(record, &i, 1, &table->up_since[slots[i]]);
        } else {
            table->down_since[slots[i]] = record->members[i].up_epoch;
        }
    }
    fill_buckets(table);
    return true;
}

void primary_table_deinit(struct primary_table *table, struct memory *memory) {
    if (table->up_since != NULL) {
        memory_release(memory, table->up_since, block_bytes(table), HENGE_MEMORY_RING);
    }
}

static uint32_t primary_search(const struct primary_lookup *lookup, uint64_t hash,
                               uint64_t *since_epoch_out) {
    const struct primary_table *table = &lookup->table;
    const uint64_t fence = primary_table_fence(table, hash);
    struct henge_route route;
    uint16_t owners[HENGE_ROUTE_OWNERS_MAX];
    if (henge_ring_owners(lookup->ring, hash, table->record->replicas, &route) != HENGE_OK) {
        route.owners_count = 0;
    }
    for (uint32_t i = 0; i < route.owners_count; i++) {
        owners[i] = table->index_by_slot[route.owners[i].slot];
    }
    uint64_t since_epoch;
    const uint32_t place =
        topology_record_primary_among(table->record, owners, route.owners_count, &since_epoch);
    if (since_epoch_out != NULL) {
        *since_epoch_out = since_epoch > fence ? since_epoch : fence;
    }
    return place < route.owners_count ? route.owners[place].slot : (uint32_t)HENGE_NO_SLOT;
}

static enum henge_status primary_search_admit(const struct primary_lookup *lookup, uint64_t hash,
                                              uint32_t sender, uint64_t epoch) {
    uint64_t since_epoch;
    const uint32_t slot = primary_search(lookup, hash, &since_epoch);
    return primary_check(lookup, since_epoch, sender == slot && slot != HENGE_NO_SLOT, epoch);
}

static uint32_t no_primary(const struct primary_lookup *lookup, uint64_t hash,
                           uint64_t *since_epoch_out) {
    (void)lookup;
    (void)hash;
    if (since_epoch_out != NULL) {
        *since_epoch_out = 0;
    }
    return HENGE_NO_SLOT;
}

static enum henge_status admit_nothing(const struct primary_lookup *lookup, uint64_t hash,
                                       uint32_t sender, uint64_t epoch) {
    (void)lookup;
    (void)hash;
    (void)sender;
    (void)epoch;
    return HENGE_BUSY;
}

struct primary_lookup primary_lookup_of(const struct primary_table *table,
                                        const struct henge_ring *ring,
                                        const _Atomic uint64_t *ready_epoch) {
    if (table == NULL) {
        return (struct primary_lookup){.primary = no_primary, .admit = admit_nothing};
    }
    const bool is_empty = ring->points_count == 0; /* the fast path needs a first owner */
    return (struct primary_lookup){.primary = is_empty ? primary_search : ring->kernel->primary,
                                   .admit = is_empty ? primary_search_admit : ring->kernel->admit,
                                   .ring = ring,
                                   .ready_epoch = ready_epoch,
                                   .epoch = table->record->epoch,
                                   .has_second_owner =
                                       table->record->replicas > 1 && ring->members_count > 1,
                                   .table = *table,
                                   .search = primary_search,
                                   .search_admit = primary_search_admit};
}
