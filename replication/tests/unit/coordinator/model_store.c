/* replication/tests/unit/coordinator/model_store.c - the simulated topology store, with the faults
 * in world.store. Its clock advances only to land the late swaps. */
#include "replication/tests/unit/coordinator/world.h"
#include <stdlib.h>

static struct simstore_fate choose_fate(void *context, uint32_t client,
                                        const struct henge_store_request *request) {
    const struct store_faults *faults = &world.store;
    (void)context, (void)client;
    if (!request->is_swap) {
        return (struct simstore_fate){0};
    }
    if (faults->swap_error != HENGE_OK) {
        return simstore_rejection(faults->swap_error);
    }
    if (random_below(&world.random, 100) < faults->lands_late) {
        return (struct simstore_fate){.error = HENGE_TIMEOUT, .effect_ns = 1};
    }
    const bool lands = strtoul(request->revision, NULL, 10) == world.simstore.revision;
    const bool times_out = lands && random_below(&world.random, 100) < faults->lands_unconfirmed;
    return (struct simstore_fate){.error = times_out ? HENGE_TIMEOUT : HENGE_OK};
}

/* A test may overwrite the stored record, so the epoch has a copy. */
static void decode_next_epoch(const uint8_t *bytes, size_t size) {
    struct memory memory;
    cr_assert(world.epochs_count < (uint32_t)EPOCHS_MAX, "the epochs never stop");
    struct epoch *epoch = &world.epochs[world.epochs_count];
    *epoch = (struct epoch){.bytes = malloc(size), .size = size};
    cr_assert(epoch->bytes != NULL);
    memcpy(epoch->bytes, bytes, epoch->size);
    memory_init(&memory, NULL);
    cr_assert(topology_record_decode(&memory, epoch->bytes, epoch->size, &epoch->record) ==
              HENGE_OK);
}

static void commit(void *context, uint32_t number) {
    const struct simstore_swap swap = simstore_swap_at(&world.simstore, number);
    (void)context;
    if (!swap.is_applied) {
        return;
    }
    decode_next_epoch(swap.record, swap.record_bytes);
    invariants_check(world.epochs_count == 0 ? NULL : latest(),
                     &world.epochs[world.epochs_count].record);
    world.epochs_count++;
}

void store_serve(const struct henge_store_request *request, struct henge_store_result *result_out) {
    const struct henge_topology_store client = simstore_connect(&world.simstore, 0);
    world.simstore.fate = choose_fate;
    world.simstore.on_arrival = commit;
    client.begin(client.context, request);
    cr_assert(client.take_result(client.context, result_out));
}

void store_land_late(void) {
    simstore_set_time(&world.simstore, world.simstore.now_ns + 1);
}

void store_restore_first_epoch(void) {
    simstore_overwrite(&world.simstore, world.epochs[0].bytes, world.epochs[0].size);
}

void store_rewrite_last_epoch(void) {
    uint8_t *bytes;
    size_t size;
    cr_assert(topology_record_encode(&world.memory, latest(), &bytes, &size) == HENGE_OK);
    simstore_overwrite(&world.simstore, bytes, size);
    decode_next_epoch(bytes, size);
    for (int i = 0; i < NODES_MAX; i++) {
        world.nodes[i].held =
            world.nodes[i].held != NULL ? &world.epochs[world.epochs_count] : NULL;
    }
    world.epochs_count++;
    memory_release(&world.memory, bytes, size, HENGE_MEMORY_RING);
}
