/* tools/sim/engine/model_store.c - see model_store.h. */
#include "tools/sim/engine/model_store.h"
#include "base/assert.h"
#include "core/managed/record/topology_record.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdio.h>
#include <stdlib.h>

static void revision_write(const struct model_store *store, char out[HENGE_REVISION_BYTES]) {
    out[0] = '\0';
    if (store->record != NULL) {
        (void)snprintf(out, HENGE_REVISION_BYTES, "%zu", store->commits_count);
    }
}

static void commit(struct model_store *store, struct record_pool *blobs,
                   const struct henge_store_request *request, uint64_t now_ns) {
    uint64_t cluster_id, epoch;
    const enum henge_status status =
        topology_record_peek(request->record, request->record_bytes, &cluster_id, &epoch);
    ASSERT(status == HENGE_OK);
    topology_blob_release(store->record);
    store->record =
        topology_blob_get(blobs, cluster_id, epoch, request->record, request->record_bytes);
    ASSERT(store->record != NULL); /* sim_memory.h */
    store->commits = sim_reserve_one(store->commits, store->commits_count, &store->commits_capacity,
                                     sizeof(*store->commits));
    store->commits[store->commits_count++] = (struct sim_commit){store->record->id, now_ns};
}

struct topology_blob *model_store_serve(struct model_store *store, struct record_pool *blobs,
                                        const struct henge_store_request *request, uint64_t now_ns,
                                        struct henge_store_result *result_out) {
    *result_out = (struct henge_store_result){.status = HENGE_OK};
    revision_write(store, result_out->revision);
    const bool is_current = strcmp(request->revision, result_out->revision) == 0;
    if (request->is_swap && is_current) {
        commit(store, blobs, request, now_ns);
        revision_write(store, result_out->revision);
    } else if (request->is_swap) {
        result_out->status = HENGE_STALE;
    } else if (store->record == NULL) {
        result_out->status = HENGE_NOT_FOUND;
    } else if (!is_current) {
        result_out->record = store->record->bytes;
        result_out->record_bytes = store->record->size;
        return topology_blob_retain(store->record);
    }
    return NULL;
}

void model_store_deinit(struct model_store *store) {
    topology_blob_release(store->record);
    free(store->commits);
}
