/* Records and rings with partitions: lookups follow the table, the encodings are canonical, and the
 * largest supported cluster fits in a record. */
#include "base/random.h"
#include "henge/inline.h"
#include "henge/topology_store.h"
#include "ring/partitions.h"
#include "core/managed/record/primary_table.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

enum { MEMBERS_MAX = 5000, EPOCH = 9 };

static struct memory memory;
static struct topology_member members[MEMBERS_MAX];
static char names[MEMBERS_MAX][24];
static uint16_t ids[2][PARTITIONS_MAX * 3];
static struct topology_fence fence = {.until = UINT64_MAX, .epoch = 3};
static const uint8_t salt[16];

/* Random rows are the worst case for the encoding. Every `period`th partition moves. */
static struct topology_record record_of(uint32_t count, uint32_t partitions, uint32_t period) {
    static const char *const zones[] = {"a", "b", "c"};
    struct random random = random_of_seed(count);
    const uint32_t width = count < 3 ? count : 3;
    memory_init(&memory, NULL);
    for (uint32_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof(names[i]), "storage-node-%04u", i);
        members[i] = (struct topology_member){.name = names[i],
                                              .zone = zones[i % 3],
                                              .vnodes = 4,
                                              .weight = 1,
                                              .next_weight = 1,
                                              .table_id = (uint16_t)(count - i),
                                              .up_epoch = i % EPOCH,
                                              .status = i % 4 == 1 ? TOPOLOGY_DOWN : TOPOLOGY_UP};
    }
    for (size_t partition = 0; partition < partitions; partition++) {
        const uint64_t first = random_u64(&random), step = count > 6 ? 1 + partition % 3 : 1;
        for (size_t rank = 0; rank < width; rank++) {
            const uint64_t index = first % count + rank * step;
            ids[0][partition * width + rank] = members[index % count].table_id;
            ids[1][partition * width + rank] =
                members[(index + (partition % period == 0 ? step : 0)) % count].table_id;
        }
    }
    return (struct topology_record){
        .cluster_id = 1,
        .epoch = EPOCH,
        .change_epoch = EPOCH,
        .replicas = 3,
        .members_count = count,
        .members = members,
        .fences_count = 1,
        .fences = &fence,
        .is_partitioned = true,
        .tables = {{ids[0], partitions, width}, {ids[1], partitions, width}}};
}

static void expect_owners(const struct topology_record *record, const struct henge_ring *ring,
                          uint64_t hash) {
    const struct topology_table *table = &record->tables[HENGE_RING_CURRENT];
    const uint16_t *row = table->ids + (hash / (UINT64_MAX / table->partitions + 1)) * table->width;
    struct henge_route route;
    struct henge_ring_range range;
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
    for (size_t count = 1; count <= HENGE_ROUTE_OWNERS_MAX; count++) {
        const size_t found = henge_ring_walk(ring, hash, count, slots);
        const size_t all = henge_ring_members_count(ring);
        cr_assert(henge_ring_owners(ring, hash, count, &route) == HENGE_OK);
        cr_assert(found == (count < all ? count : all) && route.owners_count == found);
        for (size_t i = 0; i < found; i++) {
            bool is_repeat = false;
            for (size_t k = 0; k < i; k++) {
                cr_assert(slots[k] != slots[i]);
                is_repeat |= slots[k] % 3 == slots[i] % 3;
            }
            cr_assert(route.owners[i].slot == slots[i]);
            cr_assert(((route.owners[i].flags & HENGE_OWNER_ZONE_REPEAT) != 0) == is_repeat);
            cr_assert(i >= table->width || members[slots[i]].table_id == row[i]);
        }
    }
    cr_assert(henge_ring_owner_hash(ring, hash) == slots[0]);
    cr_assert(henge_inline_owner_hash(ring, hash) == slots[0]);
    cr_assert(henge_ring_range_at(ring, henge_ring_range_of(ring, hash), &range) == HENGE_OK);
    cr_assert(range.slot == slots[0] && hash <= range.until && hash >= range.after + 1);
}

Test(partitioned, lookups_follow_the_table) {
    static const uint32_t counts[] = {1, 2, 3, 10, 300};
    static uint16_t slots[MEMBERS_MAX];
    for (uint16_t i = 0; i < (uint16_t)MEMBERS_MAX; i++) {
        slots[i] = i;
    }
    for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
        const struct topology_record record = record_of(counts[i], 64, 5);
        struct henge_ring *ring = topology_record_ring(&memory, &record, salt, HENGE_RING_CURRENT);
        struct primary_table table;
        cr_assert(ring != NULL && henge_ring_partitions(ring) == 64);
        cr_assert(primary_table_init(&table, &memory, &record, slots));
        const struct primary_lookup lookup = primary_lookup_of(&table, ring, NULL);
        for (uint64_t edge = 0; edge < 128; edge++) {
            const uint64_t hash = (edge / 2 << 58) - edge % 2;
            uint64_t token, expected;
            expect_owners(&record, ring, hash);
            cr_assert(lookup.primary(&lookup, hash, &token) ==
                      topology_record_primary(&record, ring, hash, &expected));
            cr_assert(token == expected);
        }
        primary_table_deinit(&table, &memory);
        ring_destroy(&memory, ring);
    }
}

Test(partitioned, a_diff_has_exactly_the_partitions_that_move) {
    const struct topology_record record = record_of(10, 64, 4);
    struct henge_ring *current = topology_record_ring(&memory, &record, salt, HENGE_RING_CURRENT);
    struct henge_ring *next = topology_record_ring(&memory, &record, salt, HENGE_RING_NEXT);
    struct henge_ring_diff_sum sum;
    cr_assert(henge_ring_diff(current, next, 3, NULL, 0, &sum) == HENGE_OK);
    cr_expect(sum.moves == 16);
    cr_expect_float_eq(sum.share, 0.25, 1e-9);
    cr_expect_float_eq(sum.copies, 0.25, 1e-9);
    cr_expect(henge_ring_fingerprint(current) != henge_ring_fingerprint(next));
    ring_destroy(&memory, current);
    ring_destroy(&memory, next);
}

Test(partitioned, a_saved_ring_keeps_its_partitions) {
    const struct topology_record record = record_of(10, 64, 4);
    struct henge_ring *ring = topology_record_ring(&memory, &record, salt, HENGE_RING_CURRENT);
    struct henge_ring *loaded;
    uint8_t saved[1024], again[1024];
    const size_t size = henge_ring_saved_bytes(ring);
    cr_assert(henge_ring_save(ring, NULL, saved, sizeof(saved)) == HENGE_OK);
    cr_assert(henge_ring_load(NULL, saved, size, &loaded) == HENGE_OK);
    for (uint64_t partition = 0; partition < 64; partition++) {
        expect_owners(&record, loaded, partition << 58);
    }
    henge_ring_destroy(loaded);
    for (size_t bit = 0; bit < 8 * (size - 8); bit++) {
        saved[bit / 8] ^= (uint8_t)(1U << bit % 8);
        const uint64_t checksum = htole64(henge_ring_hash(saved, size - 8));
        memcpy(saved + size - 8, &checksum, 8);
        if (henge_ring_load(NULL, saved, size, &loaded) == HENGE_OK) {
            cr_assert(henge_ring_save(loaded, NULL, again, sizeof(again)) == HENGE_OK);
            cr_assert(memcmp(again, saved, size) == 0);
            henge_ring_destroy(loaded);
        }
        saved[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
    ring_destroy(&memory, ring);
}

/* Returns whether the bytes decode. If they do, they must be the canonical encoding. */
static bool round_trips(const uint8_t *bytes, size_t size) {
    struct topology_record decoded;
    uint8_t *again;
    size_t again_size;
    if (topology_record_decode(&memory, bytes, size, &decoded) != HENGE_OK) {
        return false;
    }
    cr_assert(topology_record_encode(&memory, &decoded, &again, &again_size) == HENGE_OK);
    cr_assert(again_size == size && memcmp(again, bytes, size) == 0);
    memory_release(&memory, again, size, HENGE_MEMORY_RING);
    topology_record_release(&memory, &decoded);
    return true;
}

Test(partitioned, steps_survive_the_encoding_and_are_not_queued_changes) {
    struct topology_record record = record_of(5, 16, 4), decoded;
    struct topology_queued queued = {.batch = 7, .kind = 2, .name = names[4], .new_name = ""};
    record.queue = &queued;
    record.queue_count = 1;
    record.steps = (struct topology_steps){
        .epoch = 5, .begun_ms = UINT64_MAX, .copied_bytes = 3, .copied = 2, .remaining = 1};
    members[0].transit = TRANSIT_JOINING;
    members[1].transit = TRANSIT_RESIZING;
    members[2].transit = TRANSIT_LEAVING;
    members[2].next_weight = 0;
    uint8_t *bytes, *again;
    size_t size, again_size;
    cr_assert(topology_record_encode(&memory, &record, &bytes, &size) == HENGE_OK);
    cr_assert(topology_record_decode(&memory, bytes, size, &decoded) == HENGE_OK);
    cr_assert(decoded.queue_count == 1u && decoded.queue[0].batch == 7u);
    cr_assert(decoded.steps.epoch == 5u && decoded.steps.begun_ms == UINT64_MAX);
    cr_assert(decoded.steps.copied == 2u && decoded.steps.remaining == 1u);
    for (size_t i = 0; i < 5; i++) {
        cr_assert(decoded.members[i].transit == members[i].transit);
        cr_assert(decoded.members[i].next_weight == members[i].next_weight);
    }
    topology_record_release(&memory, &decoded);
    /* Whatever else decodes, as steps or as queued changes, is canonical too. */
    for (size_t bit = (size_t)8 * 32; bit < 8 * size; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
        topology_record_seal(bytes, size);
        if (topology_record_decode(&memory, bytes, size, &decoded) == HENGE_OK) {
            if (topology_record_encode(&memory, &decoded, &again, &again_size) != HENGE_OK ||
                again_size != size || memcmp(again, bytes, size) != 0) {
                cr_assert_fail("the record with bit %zu flipped is not canonical", bit);
            }
            memory_release(&memory, again, again_size, HENGE_MEMORY_RING);
            topology_record_release(&memory, &decoded);
        }
        bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
    memory_release(&memory, bytes, size, HENGE_MEMORY_RING);
}

Test(partitioned, the_encoding_is_canonical) {
    struct topology_record records[4];
    for (size_t i = 0; i < 4; i++) {
        records[i] = record_of(5, 16, 4);
    }
    records[1].change_epoch = 0;
    records[1].tables[HENGE_RING_NEXT] = records[1].tables[HENGE_RING_CURRENT];
    records[1].steps.is_uneven = true;
    records[2].tables[HENGE_RING_CURRENT] = (struct topology_table){0}; /* a conversion */
    records[3].tables[HENGE_RING_CURRENT].partitions = 4;               /* a split */
    for (size_t i = 0; i < 4; i++) {
        uint8_t *bytes;
        size_t size;
        cr_assert(topology_record_encode(&memory, &records[i], &bytes, &size) == HENGE_OK);
        cr_assert(bytes[4] == 2 && round_trips(bytes, size));
        for (size_t bit = 0; bit < 8 * size; bit++) {
            bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
            topology_record_seal(bytes, size);
            (void)round_trips(bytes, size);
            bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
        }
        memory_release(&memory, bytes, size, HENGE_MEMORY_RING);
    }
    cr_expect(memory.held_bytes[HENGE_MEMORY_RING] == 0);
}

Test(partitioned, invalid_tables_are_rejected) {
    struct topology_record record = record_of(5, 16, 4);
    cr_assert(topology_record_problem(&record) == NULL);
    record.change_epoch = 0;
    cr_expect(topology_record_problem(&record) != NULL);
    record = record_of(5, 16, 4);
    ids[1][1] = ids[1][0];
    cr_expect(topology_record_problem(&record) != NULL);
    record = record_of(5, 16, 4);
    members[0].next_weight = 0;
    cr_expect(topology_record_problem(&record) != NULL);
}

/* The coordinator keeps 213,000 bytes free for the fences and the history. */
Test(partitioned, the_largest_cluster_fits_during_a_change) {
    const struct topology_record record = record_of(MEMBERS_MAX, PARTITIONS_MAX, 100);
    uint8_t *bytes;
    size_t size;
    cr_assert(topology_record_encode(&memory, &record, &bytes, &size) == HENGE_OK);
    cr_expect(size + 213000 <= HENGE_TOPOLOGY_RECORD_BYTES_MAX, "%zu bytes", size);
    cr_expect(round_trips(bytes, size));
    memory_release(&memory, bytes, size, HENGE_MEMORY_RING);
}
