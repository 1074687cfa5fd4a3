/* tools/sim/checkers/rings/i19_committed.c - I19: under a managed topology, a node holds only
 * records that the store has committed, and its epoch never decreases. */
#include "tools/sim/checkers/checker.h"
#include "tools/sim/engine/model_store.h"
#include <inttypes.h>
#include <stdlib.h>

struct committed {
    struct topology_id *held; /* by host, at its last step */
};

static bool init(struct watch *watch, void *state) {
    struct committed *own = state;
    own->held = calloc(watch->hosts_count, sizeof(*own->held));
    return own->held != NULL;
}

static void deinit(struct watch *watch, void *state) {
    (void)watch;
    free(((struct committed *)state)->held);
}

static bool is_committed(const struct model_store *store, const struct topology_id *id) {
    size_t left = store->commits_count;
    while (left > 0 && !topology_id_is_equal(&store->commits[left - 1].id, id)) {
        left--;
    }
    return left > 0;
}

static void on_step(struct watch *watch, void *state, uint32_t host) {
    struct topology_id *before = &((struct committed *)state)->held[host];
    const struct topology_id now = sim_topology_id(watch->sim, host);
    if (topology_id_is_equal(&now, before)) {
        return;
    }
    if (now.epoch <= before->epoch) {
        watch_report(watch, 19, host, SIM_NOBODY,
                     "replaced epoch %" PRIu64 " with a record of epoch %" PRIu64, before->epoch,
                     now.epoch);
    } else if (!is_committed(sim_topology_store(watch->sim), &now)) {
        watch_report(watch, 19, host, SIM_NOBODY,
                     "holds a record of epoch %" PRIu64 " that the store has not committed",
                     now.epoch);
    }
    *before = now;
}

/* A host that has lost its disk starts without a record. */
static void on_boot(struct watch *watch, void *state, uint32_t host, bool is_end) {
    if (!is_end && sim_topology_id(watch->sim, host).epoch == 0) {
        ((struct committed *)state)->held[host] = (struct topology_id){0};
    }
}

const struct checker checker_committed = {.number = 19,
                                          .state_bytes = sizeof(struct committed),
                                          .init = init,
                                          .deinit = deinit,
                                          .on_boot = on_boot,
                                          .on_step = on_step};
