/* tools/sim/history/store/growth.c - see growth.h. */
#include "tools/sim/history/store/growth.h"
#include "base/min_max.h"
#include "tools/sim/history/cluster/inspection.h"
#include "tools/sim/history/judge/judge.h"

enum { FORMER_MEMBER_BYTES = 96, PATIENCE = 120 /* in periods, of which keep_ms takes half */ };
/* So few members each own the whole ring, which is one range. Further ones split it up. */
enum { WHOLE_RING_MEMBERS = 3, SPLIT_RING_BYTES = 256 };

/* A disk that was restored under a new name also has its previous owner's files, set aside. The
 * state file counts with the size of its image, since its log also has superseded rows. The
 * copy for an earlier database never grows. */
static size_t saved_bytes(const struct server *server) {
    char own[HENGE_NAME_BYTES + sizeof(".store-")];
    snprintf(own, sizeof(own), "%s.store-", server->machine.name);
    const struct engine *engine = engine_of(server);
    const int64_t overhead = engine_is_open(engine) ? inspect_log_overhead(engine->transfers) +
                                                          inspect_replaced_bytes(engine->transfers)
                                                    : 0;
    return (size_t)((int64_t)directory_bytes(server->machine.data_dir, own) - overhead);
}

/* A former member may leave a short record, but no ranges. The ring and the ranges of the others
 * vary with the tokens, and grow with the number of members. */
static bool check_state_size(struct cluster *cluster, struct detail *detail_out) {
    const struct servers side = cluster_side(cluster, 0);
    const bool is_split =
        cluster->shape.members[ROLE_PLAIN] <= WHOLE_RING_MEMBERS && side.count > WHOLE_RING_MEMBERS;
    const size_t limit = store_of(cluster)->founded_bytes * 3 / 2 *
                             max_of(side.count, cluster->shape.members[ROLE_PLAIN]) /
                             cluster->shape.members[ROLE_PLAIN] +
                         (size_t)(cluster->servers_count - side.count) * FORMER_MEMBER_BYTES +
                         (is_split ? SPLIT_RING_BYTES : 0);
    for (uint32_t i = 0; i < side.count; i++) {
        const struct engine *engine = engine_of(side.all[i]);
        const uint32_t holders =
            engine_is_open(engine) ? inspect_missing_holders(engine->transfers) : 0;
        if (holders > 0 || saved_bytes(side.all[i]) > limit) {
            snprintf(detail_out->text, sizeof(detail_out->text),
                     "%s misses %u holders, and has saved %zu bytes, of at most %zu",
                     side.all[i]->machine.name, holders, saved_bytes(side.all[i]), limit);
            return false;
        }
    }
    return true;
}

void growth_measure(struct store *store) {
    for (uint32_t i = 0; i < store->cluster->servers_count; i++) {
        store->founded_bytes =
            max_of(store->founded_bytes, saved_bytes(store->cluster->servers[i]));
    }
}

void growth_judge(struct store *store) {
    if (store->is_strict && store->cluster->findings.mask == 0) {
        (void)judge_require(store->cluster, check_state_size, PATIENCE, FINDING_GROWTH);
    }
}
