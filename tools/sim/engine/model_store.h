/* tools/sim/engine/model_store.h - the simulator's topology store: one compare-and-swap register,
 * which remembers every record that it has committed. */
#ifndef TOOLS_SIM_ENGINE_MODEL_STORE_H
#define TOOLS_SIM_ENGINE_MODEL_STORE_H

#include "henge/topology_store.h"
#include "membership/state/topology_blob.h"

struct sim_commit {
    struct topology_id id;
    uint64_t at_ns;
};

/* Zeroed: empty. The revision is the number of commits. */
struct model_store {
    struct topology_blob *record;
    struct sim_commit *commits; /* oldest first */
    size_t commits_count, commits_capacity;
    uint64_t requests; /* including those that were lost on the way */
};

/* Carries out a request. Returns a reference to the bytes of result_out->record, or NULL. */
struct topology_blob *model_store_serve(struct model_store *store, struct record_pool *blobs,
                                        const struct henge_store_request *request, uint64_t now_ns,
                                        struct henge_store_result *result_out);
void model_store_deinit(struct model_store *store);

#endif
