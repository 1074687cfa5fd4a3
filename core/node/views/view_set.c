/* core/node/views/view_set.c - see view_set.h. */
#include "core/node/views/view_set.h"
#include "base/assert.h"
#include "membership/state/store_marker.h"

static void increment(_Atomic uint64_t *count) {
    const uint64_t old = atomic_load_explicit(count, memory_order_relaxed);
    atomic_store_explicit(count, old + 1, memory_order_relaxed);
}

static void report_oldest(const struct view_set *set) {
    const struct henge_view *oldest = set->retired_count > 0 ? set->retired[0] : NULL;
    atomic_store_explicit(&set->counters->oldest_address, (uintptr_t)oldest, memory_order_relaxed);
    atomic_store_explicit(&set->counters->oldest_retired_ns,
                          oldest != NULL ? oldest->retired_ns : 0, memory_order_relaxed);
}

void view_set_init(struct view_set *set, const struct view_limits *limits,
                   const struct view_pools *pools, struct epoch_domain *epochs,
                   struct view_counters *counters) {
    *set = (struct view_set){
        .limits = *limits, .pools = *pools, .epochs = epochs, .counters = counters};
}

bool view_set_open(struct view_set *set) {
    set->retired = memory_alloc_array(set->pools.memory, set->limits.live_views_max,
                                      sizeof(struct henge_view *), HENGE_MEMORY_MEMBER);
    set->retired_capacity = set->retired != NULL ? set->limits.live_views_max : 0;
    return set->retired != NULL;
}

void view_set_close(struct view_set *set) {
    ASSERT(set->retired_count == 0);
    struct henge_view *view = view_set_current(set);
    if (view != NULL) {
        atomic_store_explicit(&set->current, NULL, memory_order_relaxed);
        ring_cache_view_replaced(set->pools.ring_cache, view->count, 0);
        view_destroy(&set->pools, view);
    }
    memory_release(set->pools.memory, set->retired,
                   set->retired_capacity * sizeof(struct henge_view *), HENGE_MEMORY_MEMBER);
    set->retired = NULL;
    set->retired_capacity = 0;
}

/* How many views may be alive. */

static_assert(STORE_LINKS_MAX * sizeof(struct marker) <= VIEW_MARKERS_BYTES,
              "a view's reservation must cover the parsed markers");

/* A lower bound on the reservation for one view: its members, and a current and a next ring. */
static uint64_t reserved_bytes(const struct view_limits *limits) {
    const uint64_t members = limits->members_max;
    const uint64_t point_bytes =
        limits->has_compact_rings ? VIEW_COMPACT_POINT_BYTES : VIEW_POINT_BYTES;
    return members * (VIEW_RECORD_BYTES + VIEW_MEMBER_BYTES) +
           2 * point_bytes * limits->ring_points_max;
}

/* An upper bound on what the node's views use. Records and rings are shared, even between nodes, so
 * this counts all of the runtime's. */
static uint64_t used_bytes(const struct memory *memory) {
    return atomic_load_explicit(&memory->held_bytes[HENGE_MEMORY_MEMBER], memory_order_relaxed) +
           atomic_load_explicit(&memory->held_bytes[HENGE_MEMORY_RING], memory_order_relaxed);
}

bool view_set_is_full(const struct view_set *set) {
    const uint32_t retired_max = set->limits.live_views_max - 1;
    return set->retired_count >= retired_max &&
           used_bytes(set->pools.memory) > retired_max * reserved_bytes(&set->limits);
}

bool view_set_reserve(struct view_set *set) {
    if (set->retired_count + 1 < set->limits.live_views_max) {
        return true; /* view_set_open has allocated that many entries */
    }
    (void)epoch_poll(set->epochs); /* retired views may only be awaiting reclamation */
    if (view_set_is_full(set)) {
        increment(&set->counters->delayed);
        return false;
    }
    return memory_grow_array(set->pools.memory, &set->retired, &set->retired_capacity,
                             set->retired_count, UINT32_MAX, sizeof(struct henge_view *),
                             HENGE_MEMORY_MEMBER);
}

/* The epoch swap. */

struct henge_view *view_set_swap(struct view_set *set, struct henge_view *view) {
    struct henge_view *old = view_set_current(set);
    view->set = set;
    set->number = view->number;
    set->absences = view->absences;
    /* Release: pairs with the acquire in henge_reader_begin. Otherwise a reader could see the
     * pointer before the members. */
    atomic_store_explicit(&set->current, view, memory_order_release);
    ring_cache_view_replaced(set->pools.ring_cache, old != NULL ? old->count : 0, view->count);
    increment(&set->counters->published);
    return old;
}

/* When a view is freed. */

/* Acquire: pairs with the release in henge_view_unpin, so that the view is not freed before that
 * thread's last reads. */
static bool is_pinned(const struct henge_view *view) {
    return atomic_load_explicit(&view->pins, memory_order_acquire) > 0;
}

static void reclaim(struct view_set *set, struct henge_view *view) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < set->retired_count; i++) {
        if (set->retired[i] != view) {
            set->retired[kept++] = set->retired[i];
        }
    }
    ASSERT(kept + 1 == set->retired_count);
    set->retired_count = kept;
    increment(&set->counters->reclaimed);
    report_oldest(set);
    view_destroy(&set->pools, view);
}

/* epoch_poll has found that no section holds the view. Only a thread that has already pinned it can
 * now add a pin, so a view without pins is unreachable. */
static void on_sections_ended(struct epoch_entry *entry) {
    struct henge_view *view =
        (struct henge_view *)(void *)((char *)entry - offsetof(struct henge_view, entry));
    if (is_pinned(view)) {
        epoch_retire_root(view->set->epochs, view, entry,
                          on_sections_ended); /* check again later */
    } else {
        reclaim(view->set, view);
    }
}

void view_set_retire(struct view_set *set, struct henge_view *view, uint64_t now_ns) {
    ASSERT(set->retired_count < set->retired_capacity);
    view->retired_ns = now_ns;
    set->retired[set->retired_count++] = view;
    epoch_retire_root(set->epochs, view, &view->entry, on_sections_ended);
    report_oldest(set);
}

bool view_set_is_reclaimed(const struct view_set *set) {
    const struct henge_view *view = view_set_current(set);
    return set->retired_count == 0 && (view == NULL || !is_pinned(view));
}

/* Invariants. */

static void verify_view(const struct view_set *set, const struct henge_view *view) {
    ASSERT(view->set == set);
    ASSERT(view->ring->references > 0 && view->ring_next->references > 0);
    /* Its rings were built together, and from its topology record. */
    ASSERT(henge_ring_version(view->ring->ring) == henge_ring_version(view->ring_next->ring));
    ASSERT(view->topology == NULL || view->ring->installed == view->topology->rings);
}

void view_set_verify(const struct view_set *set) {
    const struct henge_view *current = view_set_current(set);
    if (current == NULL) {
        ASSERT(set->retired_count == 0);
        return;
    }
    ASSERT(current->number == set->number && current->absences == set->absences);
    verify_view(set, current);
    for (uint32_t i = 0; i < set->retired_count; i++) {
        const struct henge_view *newer = i + 1 < set->retired_count ? set->retired[i + 1] : current;
        ASSERT(set->retired[i]->number < newer->number);
        verify_view(set, set->retired[i]);
    }
    /* Every view that was published is current, retired or freed. */
    ASSERT(atomic_load_explicit(&set->counters->published, memory_order_relaxed) ==
           1 + set->retired_count +
               atomic_load_explicit(&set->counters->reclaimed, memory_order_relaxed));
}
