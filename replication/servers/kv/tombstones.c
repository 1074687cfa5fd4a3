/* tombstones.c - drops gossip mode's tombstones once no older version of their keys can return.
 *
 * This follows "Dropping tombstones" in docs/storage-engines.md. Each member decides for its own
 * copy, after a pass of handoff.c, and checks all places where an older value could be:
 *
 *     on an owner                        the pass has read every owner's durable records
 *     in a request that is in flight     the previous pass has not seen such a value either
 *     on a former owner, or in a fetch   henge_transfers_view_is_settled
 *
 * A tombstone that another owner still has is copied back by the next pass, and dropped again. */
#include "base/min_max.h"
#include "replication/servers/kv/kv.h"

/* The minimum age of a tombstone, which is far longer than a delayed write can take. */
#define FORGET_NS (6 * REPAIR_NS)

struct collection {
    struct cluster *cluster;
    uint64_t before; /* later tombstones stay */
};

void tombstones_note(struct cluster *cluster, const struct record *stored,
                     const struct record *arrived) {
    if (stored == NULL) {
        return;
    }
    const struct record *newer = record_is_newer(arrived, stored) ? arrived : stored;
    const struct record *older = newer == arrived ? stored : arrived;
    if (newer->value_size == NO_VALUE && older->value_size != NO_VALUE) {
        cluster->tombstones.needed_from = min_of(cluster->tombstones.needed_from, newer->time);
    }
}

static bool has_read_owners(const struct cluster *cluster, const struct henge_view *view,
                            uint64_t hash) {
    struct henge_route route;
    bool has_read = henge_view_rings_fingerprint(view, NULL) == cluster->handoff.rings &&
                    henge_view_route(view, hash, cluster->copies, &route) == HENGE_OK;
    for (uint32_t i = 0; has_read && i < route.owners_count; i++) {
        const uint32_t slot = route.owners[i].slot;
        has_read = slot == henge_view_self(view) || handoff_has_read(&cluster->handoff, slot);
    }
    return has_read;
}

static bool may_drop(void *context, uint64_t hash, const struct record *record) {
    const struct collection *collection = context;
    const struct cluster *cluster = collection->cluster;
    const struct henge_view *view;
    if (record->value_size != NO_VALUE || record->time >= collection->before) {
        return false;
    }
    henge_reader_begin(cluster->reader, &view);
    const bool is_unneeded =
        has_read_owners(cluster, view, hash) &&
        henge_transfers_view_is_settled(cluster->transfers, view, hash - 1, hash);
    henge_reader_end(cluster->reader);
    return is_unneeded;
}

void tombstones_collect(struct cluster *cluster) {
    struct tombstones *tombstones = &cluster->tombstones;
    const uint64_t needed_from =
        min_of(tombstones->needed_from, tombstones->previously_needed_from);
    struct collection collection = {cluster, min_of(needed_from, wall_ns() - FORGET_NS)};
    store_delete(&cluster->store, 0, 0, may_drop, &collection);
    *tombstones = (struct tombstones){.needed_from = UINT64_MAX,
                                      .previously_needed_from = tombstones->needed_from};
}
