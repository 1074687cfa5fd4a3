/* core/managed/api/primary.c - the functions of henge/primary.h. */
#include "henge/primary.h"
#include "base/inlining.h"
#include "base/mutant.h"
#include "core/node/views/view.h"
#include "core/managed/record/quorum.h"

/* Acquire: pairs with node_topology_set_ready_epoch. */
static uint64_t ready_epoch_of(const struct henge_view *view) {
    return atomic_load_explicit(&view->live_status->ready_epoch, memory_order_acquire);
}

uint64_t henge_view_epoch(const struct henge_view *view) {
    return view->primaries.epoch;
}

uint32_t henge_view_primary(const struct henge_view *view, uint64_t hash,
                            uint64_t *since_epoch_out) {
    return view->primaries.primary(&view->primaries, hash, since_epoch_out);
}

enum henge_status henge_view_admit(const struct henge_view *view, uint64_t hash, uint32_t sender,
                                   uint64_t epoch) {
    return view->primaries.admit(&view->primaries, hash, sender, epoch);
}

/* Members that are restoring a lost disk neither vote nor serve fetches. */
static bool has_data(const struct view_topology *topology, uint32_t slot) {
    const uint32_t index = view_topology_index(topology, slot);
    return index != HENGE_NO_SLOT && !member_is_empty(&topology->record.members[index]);
}

/* The range is (after, until], clockwise. If the two are equal, it is the whole ring. */
static bool owns_range(const struct henge_view *view, uint64_t after, uint64_t until) {
    const struct henge_ring *ring = view->ring->ring;
    struct henge_ring_range range;
    struct henge_route route;
    for (uint64_t hash = after + 1;; hash = range.until + 1) {
        if (henge_ring_owners(ring, hash, view->topology->record.replicas, &route) != HENGE_OK ||
            !henge_route_has(&route, view->self_slot) ||
            henge_ring_range_at(ring, henge_ring_range_of(ring, hash), &range) != HENGE_OK) {
            return false;
        }
        if (range.until - hash >= until - hash) {
            return true;
        }
    }
}

enum henge_status henge_view_admit_fetch(const struct henge_view *view, uint64_t after,
                                         uint64_t until, uint64_t epoch) {
    const uint64_t ready_epoch = ready_epoch_of(view);
    /* Until it is ready, a source may still accept writes from the previous epoch. */
    if (view->topology == NULL || epoch > henge_view_epoch(view) || ready_epoch == 0 ||
        ready_epoch < epoch) {
        return HENGE_BUSY;
    }
    return has_data(view->topology, view->self_slot) && owns_range(view, after, until)
               ? HENGE_OK
               : HENGE_STALE;
}

/* Returns quorum->count if the slot is not a replica. */
static uint32_t index_of(const struct henge_quorum *quorum, uint32_t slot) {
    uint32_t index = 0;
    while (index < quorum->count && quorum->slots[index] != slot) {
        index++;
    }
    return index;
}

/* Returns the slot's bit in the quorum's masks, or 0 if it is not a replica. */
static uint16_t bit_of(const struct henge_quorum *quorum, uint32_t slot) {
    const uint32_t index = index_of(quorum, slot);
    return index < quorum->count ? (uint16_t)(1U << index) : 0;
}

static void add_owners(const struct henge_view *view, uint64_t hash, enum henge_ring_which which,
                       struct henge_quorum *quorum) {
    const struct henge_ring *ring = henge_view_ring(view, which);
    struct henge_route route;
    if (henge_ring_owners(ring, hash, view->topology->record.replicas, &route) != HENGE_OK) {
        route.owners_count = 0;
    }
    uint32_t counted = 0;
    for (uint32_t i = 0; i < route.owners_count; i++) {
        const uint16_t slot = route.owners[i].slot;
        const uint32_t index = which == HENGE_RING_CURRENT ? i : index_of(quorum, slot);
        quorum->slots[index] = slot;
        quorum->count += index == quorum->count;
        if (has_data(view->topology, slot) || MUTANT(EMPTY_DISK_VOTES)) {
            quorum->voters[which] |= (uint16_t)(1U << index);
        }
        counted += !MUTANT(DOWN_OWNERS_NOT_COUNTED) || henge_view_is_up(view, slot);
    }
    quorum->needed[which] = (uint16_t)quorum_majority(counted);
}

HOT_PATH enum henge_status henge_quorum_begin(const struct henge_view *view, uint64_t hash,
                                              struct henge_quorum *quorum_out) {
    uint64_t since_epoch;
    if (henge_view_primary(view, hash, &since_epoch) != view->self_slot) {
        return HENGE_STALE;
    }
    /* A restarted primary needs a new epoch, or it could reuse the version of an in-doubt write.
     * Acquire: pairs with node_topology_set_run_epoch. */
    const uint64_t run_epoch =
        atomic_load_explicit(&view->live_status->run_epoch, memory_order_acquire);
    const uint64_t epoch = henge_view_epoch(view);
    const bool is_new_run = (run_epoch == 0 || run_epoch > epoch) && !MUTANT(RESTART_KEEPS_EPOCH);
    if (is_new_run || since_epoch > ready_epoch_of(view)) {
        return HENGE_BUSY;
    }
    *quorum_out = (struct henge_quorum){.epoch = epoch, .since_epoch = since_epoch};
    add_owners(view, hash, HENGE_RING_CURRENT, quorum_out);
    if (view->ring_next->ring != view->ring->ring) {
        add_owners(view, hash, HENGE_RING_NEXT, quorum_out);
    } else {
        quorum_out->voters[HENGE_RING_NEXT] = quorum_out->voters[HENGE_RING_CURRENT];
        quorum_out->needed[HENGE_RING_NEXT] = quorum_out->needed[HENGE_RING_CURRENT];
    }
    return HENGE_OK;
}

bool henge_quorum_require(struct henge_quorum *quorum, uint32_t slot) {
    const uint16_t bit = bit_of(quorum, slot);
    quorum->required |= bit;
    return bit != 0;
}

/* Baseline x86-64 would call a function to count bits, and a majority has few. */
static bool has_bits(unsigned bits, unsigned count) {
    for (; count > 0 && bits != 0; count--) {
        bits &= bits - 1;
    }
    return count == 0;
}

static bool is_quorum(const struct henge_quorum *quorum, unsigned replicas) {
    return (replicas & quorum->required) == quorum->required &&
           has_bits(replicas & quorum->voters[HENGE_RING_CURRENT],
                    quorum->needed[HENGE_RING_CURRENT]) &&
           has_bits(replicas & quorum->voters[HENGE_RING_NEXT], quorum->needed[HENGE_RING_NEXT]);
}

HOT_PATH bool henge_quorum_add(struct henge_quorum *quorum, uint32_t slot) {
    quorum->added |= bit_of(quorum, slot);
    return is_quorum(quorum, quorum->added);
}

/* A success counts even if the same replica has also failed, for example before a retry. */
bool henge_quorum_fail(struct henge_quorum *quorum, uint32_t slot) {
    quorum->failed |= bit_of(quorum, slot);
    return !is_quorum(quorum, quorum->added | ~(unsigned)quorum->failed);
}
