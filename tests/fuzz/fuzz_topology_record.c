/* The input as a topology record, with a correct checksum. A record that is accepted encodes to the
 * same bytes, and its index finds the same primaries and tokens as the record itself. */
#include "core/managed/record/primary_table.h"
#include "tests/fuzz/fuzz.h"

enum { POINTS_MAX = 2000, MEMBERS_MAX = 64 }; /* larger rings only cost time */

static void check_primaries(struct memory *memory, const struct topology_record *record) {
    const uint8_t salt[16] = {0};
    uint16_t slots[MEMBERS_MAX] = {0};
    uint64_t points = 0;
    for (uint16_t i = 0; i < record->members_count && i < MEMBERS_MAX; i++) {
        slots[i] = i;
        points += (uint64_t)record->members[i].vnodes * record->members[i].weight;
    }
    if (points > POINTS_MAX || record->members_count > MEMBERS_MAX) {
        return;
    }
    struct henge_ring *ring = topology_record_ring(memory, record, salt, HENGE_RING_CURRENT);
    struct primary_table table;
    ASSERT(ring != NULL && primary_table_init(&table, memory, record, slots));
    const struct primary_lookup lookup = primary_lookup_of(&table, ring, NULL);
    for (uint32_t i = 0; i < 2 * record->fences_count; i++) {
        const uint64_t hash = record->fences[i / 2].until + i % 2;
        uint64_t expected, token;
        ASSERT(lookup.primary(&lookup, hash, &token) ==
               topology_record_primary(record, ring, hash, &expected));
        ASSERT(token == expected && token <= record->epoch);
    }
    primary_table_deinit(&table, memory);
    ring_destroy(memory, ring);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct memory memory;
    struct topology_record record;
    uint8_t *bytes = memcpy(malloc(size), data, size);
    memory_init(&memory, NULL);
    topology_record_seal(bytes, size);
    if (topology_record_decode(&memory, bytes, size, &record) == HENGE_OK) {
        uint8_t *again;
        size_t again_size;
        ASSERT(topology_record_encode(&memory, &record, &again, &again_size) == HENGE_OK);
        ASSERT(again_size == size && memcmp(again, bytes, size) == 0);
        memory_release(&memory, again, again_size, HENGE_MEMORY_RING);
        check_primaries(&memory, &record);
        topology_record_release(&memory, &record);
    }
    free(bytes);
    return 0;
}
