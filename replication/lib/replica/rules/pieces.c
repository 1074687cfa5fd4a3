/* pieces.c - see pieces.h. */
#include "replication/lib/replica/rules/pieces.h"
#include "base/min_max.h"
#include "core/managed/record/topology_record.h"
#include "ring/partitioned.h"

static uint64_t range_last(const struct henge_ring *ring, uint64_t hash) {
    struct henge_ring_range range;
    if (ring == NULL ||
        henge_ring_range_at(ring, henge_ring_range_of(ring, hash), &range) != HENGE_OK) {
        return UINT64_MAX;
    }
    return range.until >= hash ? range.until : UINT64_MAX;
}

static uint64_t fence_last(const struct topology_record *record, uint64_t hash) {
    if (record == NULL || record->fences_count == 0) {
        return UINT64_MAX;
    }
    const uint64_t until = record->fences[topology_record_fence_of(record, hash)].until;
    return until >= hash ? until : UINT64_MAX;
}

uint64_t pieces_last(struct pieces pieces, uint64_t hash) {
    const uint64_t last = min_of(range_last(pieces.ring, hash), range_last(pieces.next_ring, hash));
    return min_of(last, fence_last(pieces.record, hash));
}

static uint64_t first_owned(const struct henge_ring *ring, uint32_t slot, uint64_t hash) {
    return ring != NULL && ring_skip_to_owner(ring, slot, &hash) ? hash : UINT64_MAX;
}

uint64_t pieces_skip_others(struct pieces pieces, uint32_t slot, uint64_t from) {
    return min_of(first_owned(pieces.ring, slot, from), first_owned(pieces.next_ring, slot, from));
}

struct lane lane_part(struct lane lane, uint32_t index, uint32_t shards) {
    const struct lane other = lane_of(index, shards);
    return (struct lane){lane.first > other.first ? lane.first : other.first,
                         lane.last < other.last ? lane.last : other.last};
}
