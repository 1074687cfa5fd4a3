/* core/api/runtime_tables.c - see runtime_tables.h. */
#include "core/api/runtime_tables.h"
#include "core/runtime/runtime_internal.h"
#include "membership/detector/peer_interning.h"

bool runtime_tables_create(struct henge_runtime *runtime) {
    struct memory *memory = &runtime->memory;
    runtime->record_pool = record_pool_create(memory);
    runtime->peer_interning = peer_interning_create(memory);
    runtime->rings = ring_cache_create(memory);
    return runtime->record_pool != NULL && runtime->peer_interning != NULL &&
           runtime->rings != NULL;
}

void runtime_tables_destroy(struct henge_runtime *runtime) {
    if (runtime->record_pool == NULL || runtime->record_pool->memory == &runtime->memory) {
        record_pool_destroy(runtime->record_pool);
        ring_cache_destroy(runtime->rings);
        peer_interning_destroy(runtime->peer_interning);
    }
}

/* The budget for rings is that of one process, so it would make the members wait for each other. */
void runtime_tables_borrow(struct henge_runtime *runtime, const struct henge_runtime *lender) {
    runtime_tables_destroy(runtime);
    runtime->record_pool = lender->record_pool;
    runtime->peer_interning = lender->peer_interning;
    runtime->rings = lender->rings;
    runtime->rings->has_budget = false;
}
