/* placement.c - checks at startup that the stored keys fit the topology's ring.
 *
 * henge rejects a changed ring salt, but cannot always know the one that 0.2.0 was using. The
 * records can tell: a key that was written under its current token has had the same owners since,
 * so this member must be one of them. */
#include "replication/servers/kv/kv.h"

#include <stdio.h>

/* A cancelled fetch can leave a few such records, and another salt misplaces far more. */
enum { PARTS_BITS = 6, PART_RECORDS = 64, MISPLACED_MIN = 4, MISPLACED_SHARE = 16 };

#define MANAGED (UINT64_C(1) << 63) /* the rest of such a version's `time` is its epoch */

struct sample {
    const struct henge_view *view;
    uint32_t replicas, left, current, misplaced;
};

static enum visit examine(void *context, uint64_t hash, const struct record *record) {
    struct sample *sample = context;
    struct henge_route route;
    uint64_t token;
    (void)henge_view_primary(sample->view, hash, &token);
    if (record->time >= (MANAGED | token) &&
        henge_view_route(sample->view, hash, sample->replicas, &route) == HENGE_OK) {
        sample->current++;
        sample->misplaced += !henge_route_has(&route, henge_view_self(sample->view));
    }
    return --sample->left > 0 ? KEEP : STOP;
}

bool placement_check(struct cluster *cluster, uint32_t replicas, char *reason) {
    struct sample sample = {.replicas = replicas};
    henge_reader_begin(cluster->reader, &sample.view);
    for (uint64_t i = 0; henge_view_epoch(sample.view) != 0 && i >> PARTS_BITS == 0; i++) {
        struct damage damage = {0}; /* ends this part; the replica will find and repair it */
        sample.left = PART_RECORDS;
        cluster->store.damage = &damage;
        store_scan_keys(&cluster->store, i << (64 - PARTS_BITS), (i + 1) << (64 - PARTS_BITS),
                        examine, &sample);
        cluster->store.damage = NULL;
    }
    henge_reader_end(cluster->reader);
    if (sample.misplaced < MISPLACED_MIN || sample.misplaced < sample.current / MISPLACED_SHARE) {
        return true;
    }
    snprintf(reason, HENGE_REASON_BYTES,
             "%u of %u sampled keys belong to other members, so ring_salt differs from the one "
             "under which they were written. Use the old key file, or a new one with its ring_salt "
             "(32 zeros if there was none)",
             sample.misplaced, sample.current);
    return false;
}
