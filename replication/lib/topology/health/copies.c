/* copies.c - see copies.h. */
#include "replication/lib/topology/health/copies.h"
#include "base/hash.h"
#include "replication/lib/mutant.h"

static struct copy_lag lag_find(const struct copy_lags *lags, uint32_t peer) {
    const uint32_t *seconds = map_find(&lags->seconds, peer);
    const uint32_t *keys = map_find(&lags->keys, peer);
    return (struct copy_lag){peer, seconds != NULL ? *seconds : 0, keys != NULL ? *keys : 0};
}

bool copy_lags_collect(struct henge_topology *topology, struct copy_lags *lags_out) {
    struct henge_member reporter;
    lags_out->seconds = map_of(&topology->memory, HENGE_MEMORY_CORE);
    lags_out->keys = map_of(&topology->memory, HENGE_MEMORY_CORE);
    for (size_t i = 0; henge_members_at(topology->view, i, &reporter) == HENGE_OK; i++) {
        /* A dead member cannot withdraw its report. */
        if (reporter.status > HENGE_SUSPECT) {
            continue;
        }
        const struct copy_report report =
            copy_report_read(henge_member_metadata_get(&reporter, COPY_REPORT_KEY));
        for (uint32_t j = 0; j < report.count; j++) {
            struct copy_lag total = lag_find(lags_out, report.lags[j].peer);
            copy_lag_merge(&total, report.lags[j]);
            if (!map_set(&lags_out->seconds, total.peer, total.seconds) ||
                !map_set(&lags_out->keys, total.peer, total.keys)) {
                return false;
            }
        }
    }
    return true;
}

void copy_lags_release(struct copy_lags *lags) {
    map_deinit(&lags->seconds);
    map_deinit(&lags->keys);
}

struct copy_lag copy_lag_of(const struct copy_lags *lags, const struct topology_member *member) {
    return lags->seconds.count > 0 && member->status == TOPOLOGY_UP && member_is_in_a_ring(member)
               ? lag_find(lags, fault_peer_id(hash64_text(member->name)))
               : (struct copy_lag){0};
}

bool copies_sample_lags(struct henge_topology *topology) {
    struct lagging_copies sample = {0};
    struct copy_lags lags;
    const bool has_memory = copy_lags_collect(topology, &lags);
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        const struct topology_member *member = &topology->record->members[i];
        const struct copy_lag lag = copy_lag_of(&lags, member);
        if (lag.seconds > 0) {
            name_list_add(&sample.members, member->name);
            copy_lag_merge(&sample.total, lag);
            sample.own = strcmp(member->name, topology->env->config->name) == 0 ? lag : sample.own;
        }
    }
    copy_lags_release(&lags);
    if (has_memory) {
        (void)name_list_finish(&sample.members);
        topology->health.lagging = sample;
    }
    return has_memory;
}

void copies_sample_catching_up(struct henge_topology *topology) {
    struct name_list *list = &topology->health.catching_up;
    *list = (struct name_list){0};
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        const struct topology_member *member = &topology->record->members[i];
        /* No key depends on a joiner until it has a weight. */
        if (member->status == TOPOLOGY_CATCHING_UP && member->weight != 0 &&
            !MUTANT(CATCH_UP_IS_HEALTHY)) {
            name_list_add(list, member->name);
        }
    }
    (void)name_list_finish(list);
}
