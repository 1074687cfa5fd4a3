/* outage.c - see outage.h. */
#include "replication/lib/replica/recovery/outage.h"
#include "base/min_max.h"
#include "replication/lib/replica/network/peers.h"
#include "replication/lib/replica/state/fence.h"

static struct henge_record_version first_version_of(uint64_t epoch) {
    return (struct henge_record_version){VERSION_MANAGED | epoch, 0};
}

/* This process does not know who has acknowledged the writes of an earlier one. */
static uint64_t floor_of_owner(struct henge_shard *shard, uint32_t slot) {
    const uint64_t start_epoch = fence_start_epoch(shard);
    if (start_epoch == 0) {
        return FLOOR_INFINITE;
    }
    const uint64_t epoch = max_of(roster_at(shard->view, slot)->status_epoch, start_epoch);
    return floor_of(version_newer(first_version_of(epoch), peer_at(shard, slot)->involved)) + 1;
}

uint64_t outage_floor(struct henge_shard *shard, const struct henge_route *owners) {
    uint64_t floor = 0;
    for (uint32_t i = 0; i < owners->owners_count; i++) {
        const uint32_t slot = owners->owners[i].slot;
        if (slot != shard->self && roster_is_down(shard->view, slot)) {
            floor = max_of(floor, floor_of_owner(shard, slot));
        }
    }
    return floor;
}

bool outage_depends_on(struct henge_shard *shard, const struct entry *entry) {
    if (floor_of(entry->oldest) >= shard->gap.lowest || MUTANT(OUTAGE_ENTRIES_EVICTED)) {
        return false;
    }
    const struct henge_route owners = current_owners(shard->view, entry->hash);
    const uint64_t floor = outage_floor(shard, &owners);
    return floor_is_above(floor, entry->oldest) && outage_is_listed(shard, floor);
}

/* --- Moves --- */

static bool has_member_down(const struct topology_record *record) {
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (record->members[i].status == TOPOLOGY_DOWN) {
            return true;
        }
    }
    return false;
}

static bool has_all(const struct henge_route *route, const struct henge_route *of) {
    bool has_each = true;
    for (uint32_t i = 0; i < of->owners_count; i++) {
        has_each &= henge_route_has(route, of->owners[i].slot);
    }
    return has_each;
}

/* The owner that has left the range may have been the one with the other copy. */
static void note_move(struct henge_shard *shard, const struct henge_view *view, uint64_t hash) {
    const struct henge_route before = current_owners(shard->view, hash);
    const struct henge_route after = current_owners(view, hash);
    if (!henge_route_has(&after, shard->self) || has_all(&after, &before)) {
        return;
    }
    for (uint32_t i = 0; i < after.owners_count; i++) {
        if (roster_is_down(view, after.owners[i].slot)) {
            peer_note_involved(shard, after.owners[i].slot,
                               first_version_of(henge_view_epoch(view)));
        }
    }
}

void outage_end_epoch(struct henge_shard *shard, const struct henge_view *view) {
    if (shard->view == NULL || shard->view->topology == NULL || view->topology == NULL ||
        view->topology->record.rings_epoch == shard->view->topology->record.rings_epoch ||
        !has_member_down(&view->topology->record) || MUTANT(OUTAGE_IGNORES_MOVES)) {
        return;
    }
    struct pieces pieces = current_pieces(view);
    pieces.next_ring = henge_view_ring(shard->view, HENGE_RING_CURRENT);
    uint64_t hash = 0;
    do {
        hash = pieces_skip_others(pieces, shard->self, hash);
        note_move(shard, view, hash);
        hash = pieces_last(pieces, hash) + 1;
    } while (hash != 0);
}
