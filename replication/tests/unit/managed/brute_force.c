/* replication/tests/unit/managed/brute_force.c - see brute_force.h. */
#include "replication/tests/unit/managed/brute_force.h"
#include <stdlib.h>

static uint32_t set_of_slot(const struct random_cluster *cluster, uint32_t slot) {
    for (uint32_t i = 0; i < cluster->record->members_count; i++) {
        if (view_topology_slot(cluster->view->topology, i) == slot) {
            return 1u << i;
        }
    }
    return 0;
}

static int compare_pieces(const void *left, const void *right) {
    const struct piece *one = left, *other = right;
    return (one->hash > other->hash) - (one->hash < other->hash);
}

static uint32_t owners_of(const struct random_cluster *cluster, int which, uint64_t hash) {
    const struct henge_ring *ring = henge_view_ring(cluster->view, (enum henge_ring_which)which);
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
    uint32_t owners = 0;
    for (size_t i = henge_ring_walk(ring, hash, cluster->record->replicas, slots); i-- > 0;) {
        owners |= set_of_slot(cluster, slots[i]);
    }
    return owners;
}

void pieces_cut(struct pieces *pieces, const struct random_cluster *cluster) {
    const int last_ring = cluster->record->change_epoch != 0 ? HENGE_RING_NEXT : HENGE_RING_CURRENT;
    struct henge_ring_range range;
    *pieces = (struct pieces){.cluster = cluster};
    for (int which = HENGE_RING_CURRENT; which <= last_ring; which++) {
        const struct henge_ring *ring =
            henge_view_ring(cluster->view, (enum henge_ring_which)which);
        for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
            pieces->all[pieces->count++] =
                (struct piece){.hash = range.until,
                               .owners = {owners_of(cluster, HENGE_RING_CURRENT, range.until),
                                          owners_of(cluster, HENGE_RING_NEXT, range.until)}};
        }
    }
    qsort(pieces->all, pieces->count, sizeof(*pieces->all), compare_pieces);
    pieces->all[0].share = 1;
    for (uint32_t i = 1; i < pieces->count; i++) {
        pieces->all[i].share = (double)(pieces->all[i].hash - pieces->all[i - 1].hash) / 0x1p64;
        pieces->all[0].share -= pieces->all[i].share;
    }
}

static bool has_most_of(uint32_t members, uint32_t owners) {
    return __builtin_popcount(owners & members) > __builtin_popcount(owners & ~members);
}

struct outages brute_force_outages(const struct pieces *pieces, uint32_t answering,
                                   uint32_t leading) {
    const struct random_cluster *cluster = pieces->cluster;
    struct outages outages = {.unserved = 0};
    for (const struct piece *piece = pieces->all; piece < pieces->all + pieces->count; piece++) {
        const uint32_t voters = answering & ~cluster->empty;
        const bool has_current = has_most_of(voters, piece->owners[HENGE_RING_CURRENT]);
        const bool has_next = has_most_of(voters, piece->owners[HENGE_RING_NEXT]);
        const uint32_t primary =
            set_of_slot(cluster, henge_view_primary(cluster->view, piece->hash, NULL));
        outages.without_quorum += has_current && has_next ? 0 : piece->share;
        outages.in_ring[HENGE_RING_CURRENT] += has_current ? 0 : piece->share;
        outages.in_ring[HENGE_RING_NEXT] += has_next ? 0 : piece->share;
        outages.only_in_next += has_current && !has_next ? piece->share : 0;
        outages.other_primary += (primary & ~leading) != 0 ? piece->share : 0;
        outages.unserved += has_current && has_next && (primary & leading) != 0 ? 0 : piece->share;
    }
    return outages;
}

static bool may_miss_a_write(uint32_t sources, uint32_t owners) {
    for (uint32_t writers = owners; writers != 0; writers = (writers - 1) & owners) {
        if ((writers & sources) == 0 && has_most_of(writers, owners)) {
            return true;
        }
    }
    return false;
}

static bool is_loss_accepted(const struct topology_record *record, uint32_t owners) {
    uint16_t indexes[CLUSTER_MEMBERS_MAX];
    size_t count = 0;
    for (; owners != 0; owners &= owners - 1) {
        indexes[count++] = (uint16_t)__builtin_ctz(owners);
    }
    return topology_record_accepts_loss(record, indexes, count);
}

struct loss brute_force_loss(const struct pieces *pieces, uint32_t missing, uint32_t *needed_out) {
    const struct random_cluster *cluster = pieces->cluster;
    struct loss loss = {.latest_writes = 0};
    *needed_out = 0;
    for (const struct piece *piece = pieces->all; piece < pieces->all + pieces->count; piece++) {
        const uint32_t owners = piece->owners[HENGE_RING_CURRENT];
        const uint32_t sources = owners & ~cluster->empty & ~cluster->lost;
        const uint32_t remaining = sources & ~missing;
        if (piece->share <= 0 || !may_miss_a_write(remaining, owners) ||
            (remaining == sources && is_loss_accepted(cluster->record, owners))) {
            continue;
        }
        loss.latest_writes += piece->share;
        loss.all_data += remaining == 0 ? piece->share : 0;
        *needed_out |= owners & ~remaining & ~cluster->lost;
    }
    return loss;
}

bool brute_force_matches_replicas(const struct pieces *pieces, uint32_t index, uint32_t answering) {
    const struct random_cluster *cluster = pieces->cluster;
    const struct piece *piece = &pieces->all[index];
    const uint32_t voters = answering & ~cluster->empty;
    struct henge_quorum quorum;
    bool is_reached = false;
    cluster->view->self_slot = henge_view_primary(cluster->view, piece->hash, NULL);
    if (cluster->view->self_slot == HENGE_NO_SLOT) {
        return true;
    }
    if (henge_quorum_begin(cluster->view, piece->hash, &quorum) != HENGE_OK) {
        return false;
    }
    for (uint32_t i = 0; i < quorum.count; i++) {
        if ((set_of_slot(cluster, quorum.slots[i]) & answering) != 0) {
            is_reached = henge_quorum_add(&quorum, quorum.slots[i]);
        }
    }
    return is_reached == (has_most_of(voters, piece->owners[HENGE_RING_CURRENT]) &&
                          has_most_of(voters, piece->owners[HENGE_RING_NEXT]));
}
