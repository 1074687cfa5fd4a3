/* holdings.c - tracks which ranges this member owns, and which it may delete.
 *
 * A range that it does not own moves from `stored` to `expiring` once no thread can still admit a
 * write there, and to `deletable` keep_ms later. Owning it again takes it out of both. */
#include "core/managed/record/change_phase.h"
#include "ring/partitioned.h"
#include "replication/lib/topology/member/topology_internal.h"

static bool owns_range(const struct henge_ring *ring, uint32_t replicas, uint32_t slot,
                       const struct henge_ring_range *range) {
    struct henge_route route;
    return henge_ring_owners(ring, range->until, replicas, &route) == HENGE_OK &&
           henge_route_has(&route, slot);
}

static bool add_owned_partitions(struct henge_topology *topology, const struct henge_ring *ring,
                                 struct ranges *owned) {
    const uint32_t slot = henge_view_self(topology->view);
    struct range range = {0};
    while (range.last != UINT64_MAX && ring_skip_to_owner(ring, slot, &range.first)) {
        range.last = UINT64_MAX;
        ring_cut(ring, &range);
        if (!ranges_add(owned, &topology->memory, range)) {
            return false;
        }
        range.first = range.last + 1;
    }
    return true;
}

/* With tokens, a member's ranges lie directly before its virtual nodes, so this looks up only
 * those. */
static bool add_owned(struct henge_topology *topology, enum henge_ring_which which,
                      struct ranges *owned) {
    if (topology->self == NULL) {
        return true;
    }
    struct memory *memory = &topology->memory;
    const struct henge_ring *ring = henge_view_ring(topology->view, which);
    if (henge_ring_partitions(ring) != 0) {
        return add_owned_partitions(topology, ring, owned);
    }
    const struct ring_member self = topology_ring_member(topology->self, which);
    const uint32_t slot = henge_view_self(topology->view);
    const size_t points = henge_ring_points_count(ring);
    const size_t capacity = (size_t)self.vnodes * self.weight;
    uint32_t *own = memory_alloc_array(memory, capacity, sizeof(*own), HENGE_MEMORY_CORE);
    bool has_memory = own != NULL;
    const size_t count =
        has_memory && capacity > 0 ? henge_ring_ranges_of(ring, slot, own, capacity) : 0;
    ASSERT(count <= capacity);
    for (size_t i = 0; has_memory && i < count; i++) {
        const size_t previous = own[(i + count - 1) % count];
        size_t index = own[i];
        do {
            struct henge_ring_range range;
            if (henge_ring_range_at(ring, index, &range) != HENGE_OK) {
                break;
            }
            /* Virtual nodes that share a token have an empty range between them. */
            if (index == 0 || range.after != range.until) {
                if (!owns_range(ring, topology->record->replicas, slot, &range)) {
                    break;
                }
                has_memory = ranges_add_interval(owned, memory, range.after, range.until);
            }
            index = (index + points - 1) % points;
        } while (has_memory && index != previous);
    }
    memory_release(memory, own, capacity * sizeof(*own), HENGE_MEMORY_CORE);
    return has_memory;
}

bool holdings_follow(struct henge_topology *topology) {
    struct holdings *holdings = &topology->holdings;
    struct memory *memory = &topology->memory;
    const struct topology_record *record = topology->record;
    if (holdings->rings_epoch == record->rings_epoch && holdings->since_epoch != 0) {
        return true;
    }
    holdings->since_epoch = 0; /* until all sets are consistent */
    ranges_clear(&holdings->current, memory);
    ranges_clear(&holdings->pending, memory);
    ranges_clear(&holdings->owned, memory);
    if (!add_owned(topology, HENGE_RING_CURRENT, &holdings->current) ||
        (change_has_next_ring(record) &&
         !add_owned(topology, HENGE_RING_NEXT, &holdings->pending)) ||
        !ranges_subtract(&holdings->pending, memory, &holdings->current) ||
        !ranges_unite(&holdings->owned, memory, &holdings->current) ||
        !ranges_unite(&holdings->owned, memory, &holdings->pending) ||
        !ranges_unite(&holdings->stored, memory, &holdings->owned) ||
        !ranges_subtract(&holdings->expiring, memory, &holdings->owned) ||
        !ranges_subtract(&holdings->deletable, memory, &holdings->owned)) {
        return false;
    }
    holdings->rings_epoch = record->rings_epoch;
    holdings->since_epoch = record->epoch;
    holdings->quiesced_ns = TIME_NEVER;
    return true;
}

bool holdings_are_quiesced(const struct henge_topology *topology) {
    return topology->holdings.since_epoch != 0 && readiness_allows_moves(&topology->readiness) &&
           topology->readiness.quiesced_epoch >= topology->holdings.since_epoch;
}

/* One batch of ranges expires at a time, so that frequent ring changes cannot postpone it. */
bool holdings_step(struct henge_topology *topology) {
    struct holdings *holdings = &topology->holdings;
    struct memory *memory = &topology->memory;
    struct range surplus;
    if (topology->options.has_no_data) {
        return true;
    }
    if (holdings->expiring.count > 0 && topology->now_ns >= holdings->expiry_ns) {
        if (!ranges_unite(&holdings->deletable, memory, &holdings->expiring)) {
            return false;
        }
        ranges_clear(&holdings->expiring, memory);
    }
    if (holdings_are_quiesced(topology)) {
        holdings->quiesced_ns = time_earlier(holdings->quiesced_ns, topology->now_ns);
        /* With a wrong salt, the ranges that the member appears not to own would be exactly those
         * that it stores. */
        if (holdings->expiring.count == 0 &&
            holdings->rings_epoch != topology->placement.assumed_epoch &&
            ranges_find_difference(&holdings->stored, &holdings->owned, 0, &surplus)) {
            if (!ranges_unite(&holdings->expiring, memory, &holdings->stored) ||
                !ranges_subtract(&holdings->expiring, memory, &holdings->owned) ||
                !ranges_intersect(&holdings->stored, memory, &holdings->owned)) {
                ranges_clear(&holdings->expiring, memory);
                return false;
            }
            holdings->expiry_ns = holdings->quiesced_ns + topology->options.keep_ms * NS_PER_MS;
        }
    }
    if (holdings->expiring.count > 0) {
        wake_at(topology, holdings->expiry_ns);
    }
    return true;
}

bool holdings_next_delete(struct henge_topology *topology, struct henge_topology_event *event_out) {
    struct ranges *deletable = &topology->holdings.deletable;
    if (deletable->count == 0) {
        return false;
    }
    const struct range range = deletable->all[0];
    *event_out = event_of_range(HENGE_TOPOLOGY_DELETE, range);
    /* Owning the range again takes a later epoch, which also raises its fencing token. */
    event_out->drop_before = topology->followed_epoch + 1;
    return ranges_remove(deletable, &topology->memory, range);
}

void holdings_destroy(struct henge_topology *topology) {
    struct holdings *holdings = &topology->holdings;
    struct ranges *sets[] = {&holdings->current, &holdings->pending,  &holdings->owned,
                             &holdings->stored,  &holdings->expiring, &holdings->deletable};
    for (size_t i = 0; i < sizeof(sets) / sizeof(sets[0]); i++) {
        ranges_clear(sets[i], &topology->memory);
    }
}

void ring_cut(const struct henge_ring *ring, struct range *range) {
    struct henge_ring_range part;
    if (henge_ring_range_at(ring, henge_ring_range_of(ring, range->first), &part) == HENGE_OK &&
        part.until >= range->first && part.until < range->last) {
        range->last = part.until;
    }
}
