/* replication/lib/topology/coordinator/gossip/survey.c - takes and searches the snapshot of
 * gossip. */
#include "replication/lib/topology/coordinator/gossip/survey.h"
#include <stdlib.h>
#include <string.h>

bool survey_take(struct memory *memory, const struct coordinator_cluster *cluster,
                 struct survey *survey_out) {
    struct peer *peers =
        memory_alloc_array(memory, cluster->peers_count, sizeof(*peers), HENGE_MEMORY_RING);
    if (peers == NULL) {
        return false;
    }
    bool has_replicas = false;
    for (size_t i = 0; i < cluster->peers_count; i++) {
        cluster->peer_at(cluster->context, i, &peers[i].gossip);
        /* Without a report, a member is marked down and cannot join. */
        if (peer_lacks_expiry(&peers[i].gossip, cluster->record)) {
            peers[i].gossip.report = NULL;
        }
        (void)topology_report_read(peers[i].gossip.report, &peers[i].report);
        has_replicas |= peers[i].gossip.has_replica;
    }
    /* Among replicas, a member such as henged could never serve the ranges that it asks for. */
    for (size_t i = 0; i < cluster->peers_count && has_replicas; i++) {
        peers[i].gossip.weight = peers[i].report.has_no_data ? 0 : peers[i].gossip.weight;
    }
    *survey_out = (struct survey){
        .memory = memory, .cluster = cluster, .peers = peers, .count = cluster->peers_count};
    return true;
}

void survey_release(struct survey *survey) {
    memory_release(survey->memory, survey->peers, survey->count * sizeof(*survey->peers),
                   HENGE_MEMORY_RING);
}

static int compare_with_peer(const void *name, const void *peer) {
    return strcmp(name, ((const struct peer *)peer)->gossip.name);
}

const struct peer *survey_find(const struct survey *survey, const char *name) {
    return bsearch(name, survey->peers, survey->count, sizeof(*survey->peers), compare_with_peer);
}
