/* services/transfers/complete.c - publishes the complete ranges for wait-free reads from any
 * thread.
 *
 * The store's thread replaces an immutable copy of the set. Readers use it inside a read-side
 * critical section, so the gossip thread frees the old copy after a grace period (base/epoch.h).
 *
 * An engine whose disk hangs stops polling, but its workers still ask. So an answer stands only
 * while the node has raised no alarm (store_link_types.h) that a poll has yet to act on. No answer
 * expires by itself, because a slow disk in a healthy cluster must not stop reads. */
#include "base/assert.h"
#include "base/epoch.h"
#include "core/node/views/view.h"
#include "services/transfers/transfers_internal.h"
#include <string.h>

/* Copying the set after each of many arrivals would take quadratic time. */
#define PUBLISH_NS (20 * NS_PER_MS)

struct complete_set {
    struct epoch_entry entry; /* must be first */
    struct henge_allocator allocator;
    struct basis basis;
    struct ranges ranges, settled;
    struct range all[];
};

static struct basis basis_of(const struct henge_transfers *transfers) {
    const bool is_moving =
        !peer_is_steady(transfers->self) || transfers->holdings.provisional.count > 0;
    return (struct basis){
        .ring_version = henge_ring_version(transfers->rings.of[HENGE_RING_CURRENT]),
        .next_fingerprint = henge_ring_fingerprint(transfers->rings.of[HENGE_RING_NEXT]),
        .absences = transfers->roster.absences,
        .needs_next_ring = may_use_quorums(transfers) && is_moving};
}

static size_t set_bytes(uint32_t count) {
    return sizeof(struct complete_set) + count * sizeof(struct range);
}

/* It may outlive the store. */
static void release(struct epoch_entry *entry) {
    struct complete_set *set = (struct complete_set *)entry;
    struct memory memory;
    memory_init(&memory, &set->allocator);
    memory_release(&memory, set, set_bytes(set->ranges.count + set->settled.count),
                   HENGE_MEMORY_CORE);
}

static enum henge_transfers_state state_of(const struct henge_transfers *transfers) {
    const struct ranges *owned = &transfers->holdings.owns[HENGE_RING_CURRENT];
    struct range missing;
    if (transfers->reunion.is_suspended) {
        return HENGE_TRANSFERS_CHECKING;
    }
    /* Only an arrival ends the discarding, and a member without ranges has none to wait for. */
    const bool is_emptied = transfers->disk.standing == STANDING_DISCARDING &&
                            !transfers->disk.must_delete && transfers->holdings.owned.count == 0;
    if (!disk_is_admitted(&transfers->disk) && !is_emptied) {
        const uint64_t left_ns = transfers->admission.left_ns;
        const bool is_leaving =
            disk_is_withdrawing(&transfers->disk) &&
            (left_ns == 0 || transfers->now_ns - left_ns < WITHDRAWAL_MS * NS_PER_MS);
        return transfers->disk.standing == STANDING_REFUSED && !is_leaving
                   ? HENGE_TRANSFERS_REFUSED
                   : HENGE_TRANSFERS_CHECKING;
    }
    return owned->count == 0 ||
                   ranges_find_difference(owned, &transfers->holdings.complete, 0, &missing)
               ? HENGE_TRANSFERS_INCOMPLETE
               : HENGE_TRANSFERS_COMPLETE;
}

static bool may_use_keys(const struct henge_transfers *transfers) {
    return disk_is_admitted(&transfers->disk) && !transfers->reunion.is_suspended;
}

void complete_begin(struct henge_transfers *transfers) {
    atomic_init(&transfers->published.state,
                may_use_keys(transfers) ? HENGE_TRANSFERS_INCOMPLETE : HENGE_TRANSFERS_CHECKING);
}

void complete_publish(struct henge_transfers *transfers) {
    const struct ranges *complete = &transfers->holdings.complete,
                        *settled = &transfers->settling.ranges;
    const bool is_due = schedule_has(&transfers->schedule, CHORE_PUBLISH_SOON) &&
                        (holdings_have_next(&transfers->holdings) ||
                         transfers->now_ns - transfers->published.at_ns >= PUBLISH_NS);
    if (!is_due && !schedule_has(&transfers->schedule, CHORE_PUBLISH)) {
        return;
    }
    transfers->published.basis = basis_of(transfers);
    const bool is_empty = complete->count == 0 || !may_use_keys(transfers);
    struct memory memory;
    memory_init(&memory, &transfers->memory.allocator);
    /* If out of memory, nothing is reported as complete, which is safe. */
    struct complete_set *set =
        is_empty
            ? NULL
            : memory_alloc(&memory, set_bytes(complete->count + settled->count), HENGE_MEMORY_CORE);
    if (set != NULL) {
        *set = (struct complete_set){
            .entry.release = release,
            .allocator = memory.allocator,
            .basis = transfers->published.basis,
            .ranges = {.all = set->all, .count = complete->count},
            .settled = {.all = set->all + complete->count, .count = settled->count}};
        memcpy(set->all, complete->all, complete->count * sizeof(struct range));
        for (uint32_t i = 0; i < settled->count; i++) {
            set->settled.all[i] = settled->all[i];
        }
    }
    /* Release: pairs with the load in henge_transfers_view_has. */
    struct complete_set *old =
        atomic_exchange_explicit(&transfers->published.set, set, memory_order_release);
    if (old != NULL) {
        old->entry.next = transfers->published.retired;
        transfers->published.retired = &old->entry;
    }
    /* Release: pairs with henge_transfers_get_state, whose caller then finds the new set. */
    atomic_store_explicit(&transfers->published.state, state_of(transfers), memory_order_release);
    schedule_done(&transfers->schedule, CHORE_PUBLISH | CHORE_PUBLISH_SOON);
    if (set == NULL && !is_empty) {
        schedule_add(&transfers->schedule, CHORE_PUBLISH_SOON);
    }
    transfers->published.at_ns = transfers->now_ns;
}

void complete_confirm(struct henge_transfers *transfers) {
    struct published *published = &transfers->published;
    /* Release: these pair with the loads in is_raised and henge_transfers_view_is_settled, whose
     * callers then find what the poll has published. */
    atomic_store_explicit(&published->doubts, transfers->progress.doubts, memory_order_release);
    atomic_store_explicit(&published->gaps, transfers->progress.gaps, memory_order_release);
    if (transfers->schedule.scanned_view != 0) {
        atomic_store_explicit(&published->view, transfers->schedule.scanned_view,
                              memory_order_release);
    }
}

void complete_hand_over(struct henge_transfers *transfers, struct epoch_entry *remaining) {
    transfers->published.retired = remaining;
}

void complete_verify(const struct henge_transfers *transfers) {
    const struct complete_set *set =
        atomic_load_explicit(&transfers->published.set, memory_order_relaxed);
    ASSERT(set == NULL || ranges_include(&transfers->holdings.complete, &set->ranges));
    ASSERT(set == NULL || ranges_include(&transfers->settling.ranges, &set->settled));
    ASSERT(set == NULL || set->basis.absences == transfers->roster.absences);
}

void complete_destroy(struct henge_transfers *transfers) {
    struct complete_set *set =
        atomic_load_explicit(&transfers->published.set, memory_order_relaxed);
    if (set != NULL) {
        release(&set->entry);
    }
    while (transfers->published.retired != NULL) {
        struct epoch_entry *entry = transfers->published.retired;
        transfers->published.retired = entry->next;
        release(entry);
    }
}

static bool is_raised(const _Atomic uint32_t *alarm, const _Atomic uint32_t *confirmed) {
    /* Acquire: pairs with the stores in complete_confirm. */
    const uint32_t count = atomic_load_explicit(confirmed, memory_order_acquire);
    return atomic_load_explicit(alarm, memory_order_relaxed) != count && !MUTANT(ALARMS_AWAIT_POLL);
}

static bool has_doubts(const struct henge_transfers *transfers) {
    return is_raised(&transfers->alarms.doubts, &transfers->published.doubts);
}

/* Without either option, a copy stays complete in a minority, and no disk is ever checked. */
static bool awaits_check(const struct henge_transfers *transfers) {
    return (transfers->has_quorum_writes || transfers->is_expendable) && has_doubts(transfers);
}

static bool is_owner(const struct henge_transfers *transfers, const struct henge_view *view,
                     uint64_t hash) {
    struct henge_route route;
    for (enum henge_ring_which which = 0; which <= HENGE_RING_NEXT; which++) {
        if (henge_ring_owners(ring_of(transfers, view, which), hash, transfers->replicas, &route) ==
                HENGE_OK &&
            henge_route_has(&route, henge_view_self(view))) {
            return true;
        }
    }
    return false;
}

static bool has_same_next_ring(const struct henge_transfers *transfers,
                               const struct henge_view *view, const struct basis *basis) {
    return henge_ring_fingerprint(ring_of(transfers, view, HENGE_RING_NEXT)) ==
           basis->next_fingerprint;
}

static bool has_same_rings(const struct henge_transfers *transfers, const struct henge_view *view,
                           const struct basis *basis) {
    return henge_ring_version(ring_of(transfers, view, HENGE_RING_CURRENT)) ==
               basis->ring_version &&
           has_same_next_ring(transfers, view, basis);
}

/* The view may be ahead of the last poll, by any time if the engine has stalled. After an absence
 * nothing is complete, and after two ring changes the range may have been lost and regained. After
 * one, it must still be owned. */
static bool is_still_complete(const struct henge_transfers *transfers,
                              const struct henge_view *view, const struct basis *basis,
                              uint64_t after, uint64_t until) {
    const uint64_t version = henge_ring_version(ring_of(transfers, view, HENGE_RING_CURRENT));
    if (MUTANT(UNPOLLED_RINGS_IGNORED)) {
        return true;
    }
    if (key_hash_refuses_ring(&transfers->key_hash) || view->absences > basis->absences ||
        version > basis->ring_version + 1) {
        return false;
    }
    return has_same_rings(transfers, view, basis) ||
           ((!basis->needs_next_ring || has_same_next_ring(transfers, view, basis)) &&
            is_owner(transfers, view, after + 1) && is_owner(transfers, view, until));
}

bool henge_transfers_has(const struct henge_transfers *transfers, uint64_t after, uint64_t until) {
    if (awaits_check(transfers) || !may_use_keys(transfers) ||
        !ranges_have_interval(&transfers->holdings.complete, after, until)) {
        return false;
    }
    const struct henge_view *view;
    henge_reader_begin(transfers->reader, &view);
    const bool has = is_still_complete(transfers, view, &transfers->published.basis, after, until);
    henge_reader_end(transfers->reader);
    return has;
}

bool henge_transfers_view_has(const struct henge_transfers *transfers,
                              const struct henge_view *view, uint64_t after, uint64_t until) {
    if (awaits_check(transfers)) {
        return false;
    }
    /* Acquire: pairs with the exchange in complete_publish. */
    const struct complete_set *set =
        atomic_load_explicit(&transfers->published.set, memory_order_acquire);
    return set != NULL && ranges_have_interval(&set->ranges, after, until) &&
           is_still_complete(transfers, view, &set->basis, after, until);
}

bool henge_transfers_view_is_settled(const struct henge_transfers *transfers,
                                     const struct henge_view *view, uint64_t after,
                                     uint64_t until) {
    /* Acquire: pairs with the store in complete_confirm. A newer view may show a fetch. */
    if (view->number > atomic_load_explicit(&transfers->published.view, memory_order_acquire) ||
        has_doubts(transfers) || is_raised(&transfers->alarms.gaps, &transfers->published.gaps)) {
        return false;
    }
    /* Acquire: pairs with the exchange in complete_publish. */
    const struct complete_set *set =
        atomic_load_explicit(&transfers->published.set, memory_order_acquire);
    return set != NULL && ranges_have_interval(&set->settled, after, until) &&
           view->absences == set->basis.absences && has_same_rings(transfers, view, &set->basis);
}

enum henge_transfers_state henge_transfers_get_state(const struct henge_transfers *transfers) {
    const bool is_in_doubt = awaits_check(transfers);
    /* Acquire: pairs with the store in complete_publish. */
    const enum henge_transfers_state state =
        atomic_load_explicit(&transfers->published.state, memory_order_acquire);
    return is_in_doubt && state != HENGE_TRANSFERS_REFUSED ? HENGE_TRANSFERS_CHECKING : state;
}

bool henge_transfers_sees_majority(const struct henge_transfers *transfers) {
    return !has_doubts(transfers) && sees_majority(transfers);
}
