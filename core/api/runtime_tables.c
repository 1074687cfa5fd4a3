/* core/api/runtime_tables.c - see runtime_tables.h. */
#include "core/api/runtime_tables.h"
#include "core/runtime/runtime_internal.h"
#include "membership/detector/peer_interning.h"

bool runtime_tables_create(struct henge_runtime *runtime) {
    struct memory *memory = &runtime->memory;
    runtime->store = record_store_create(memory);
    runtime->peer_interning = peer_interning_create(memory);
    runtime->rings = ring_cache_create(memory);
    return runtime->store != NULL && runtime->peer_interning != NULL && runtime->rings != NULL;
}

void runtime_tables_destroy(struct henge_runtime *runtime) {
    if (runtime->store == NULL || runtime->store->memory == &runtime->memory) {
        record_store_destroy(runtime->store);
        ring_cache_destroy(runtime->rings);
        peer_interning_destroy(runtime->peer_interning);
    }
}

/* The budget for rings is that of one process, so it would make the members wait for each other. */
void runtime_tables_borrow(struct henge_runtime *runtime, const struct henge_runtime *lender) {
    runtime_tables_destroy(runtime);
    runtime->store = lender->store;
    runtime->peer_interning = lender->peer_interning;
    runtime->rings = lender->rings;
    runtime->rings->has_budget = false;
}
