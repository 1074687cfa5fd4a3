/* replication/lib/topology/coordinator/rings/ring_pair.c - builds two rings to compare them. */
#include "replication/lib/topology/coordinator/rings/ring_pair.h"

bool ring_pair_between(struct ring_pair *pair, const struct survey *survey,
                       const struct topology_record *before, enum henge_ring_which which,
                       const struct topology_record *after) {
    const uint8_t *salt = survey->cluster->salt;
    *pair = (struct ring_pair){
        .memory = survey->memory,
        .before = topology_record_ring(survey->memory, before, salt, which),
        .after = topology_record_ring(survey->memory, after, salt, HENGE_RING_NEXT)};
    if (pair->before == NULL || pair->after == NULL ||
        henge_ring_diff_begin(pair->before, pair->after, after->replicas, &pair->moves) !=
            HENGE_OK) {
        ring_pair_release(pair);
        return false;
    }
    return true;
}

void ring_pair_release(struct ring_pair *pair) {
    ring_destroy(pair->memory, pair->before);
    ring_destroy(pair->memory, pair->after);
}
