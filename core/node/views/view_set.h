/* core/node/views/view_set.h - a node's published views. Decides when one is freed, and how many
 * may be alive.
 *
 *     built --swap--> current --retire--> retired --no section and no pin holds it--> freed
 *
 * Each retired view is a root of base/epoch.h, so it is freed even if older ones are still held.
 * The writer never waits.
 *
 * henge_memory_bound reserves memory for live_views_max views of the largest possible size, so that
 * many are always allowed. A real view is normally a tiny fraction of that size, and neither a pin
 * nor a stalled reader should stop publication. Further views are therefore limited in bytes:
 * publication continues as long as they fit into the same reservation.
 *
 * Gossip thread only, except that any thread may load `current` and the counters. */
#ifndef CORE_NODE_VIEWS_VIEW_SET_H
#define CORE_NODE_VIEWS_VIEW_SET_H

#include "core/node/views/view_build.h"

/* What henge_memory_bound reserves in each view. */
enum {
    VIEW_MARKERS_BYTES = 2304, /* of one record: see markers_parse */
    /* The header, a pointer to each key and value, the markers, the encoding, and the strings. */
    VIEW_RECORD_BYTES =
        256 + 2 * HENGE_METADATA_PAIRS_MAX * 8 + VIEW_MARKERS_BYTES + 2 * RECORD_ENCODED_BYTES_MAX,
    VIEW_MEMBER_BYTES = 64,
    VIEW_POINT_BYTES = 32,        /* the point, and its share of a half-full cell */
    VIEW_COMPACT_POINT_BYTES = 10 /* compact rings have few cells */
};

/* The settings that determine that reservation. */
struct view_limits {
    uint32_t live_views_max;
    uint32_t members_max;
    uint32_t ring_points_max;
    bool has_compact_rings;
};

/* Relaxed, with the gossip thread as their only writer. */
struct view_counters {
    _Atomic uint64_t published, reclaimed;
    _Atomic uint64_t delayed; /* attempts to publish that the limits have stopped */
    _Atomic uint64_t oldest_address, oldest_retired_ns; /* of retired[0]; 0: none */
};

/* Views point to their set, so it must not move. */
struct view_set {
    _Atomic(struct henge_view *) current; /* NULL while the node has no readers */
    struct henge_view **retired;          /* oldest first */
    uint32_t retired_count, retired_capacity;

    /* Those of the newest view, whether or not it was built. */
    uint64_t number;
    uint32_t absences;

    struct view_limits limits;
    struct view_pools pools;
    struct epoch_domain *epochs;
    struct view_counters *counters;
};

void view_set_init(struct view_set *set, const struct view_limits *limits,
                   const struct view_pools *pools, struct epoch_domain *epochs,
                   struct view_counters *counters);
/* Call this before the first view. Returns false if out of memory. */
bool view_set_open(struct view_set *set);
/* Frees the current view and all memory. No view may be retired. The set can be opened again. */
void view_set_close(struct view_set *set);

/* Returns true if a view has to be freed before the next is built, as of the last epoch_poll. */
bool view_set_is_full(const struct view_set *set);
/* Prepares for one swap and one retirement, which then cannot fail. Returns false if out of memory,
 * or if a view has to be freed first. */
bool view_set_reserve(struct view_set *set);
/* The epoch swap: from now on, readers get this view. Returns the one that it replaces, which the
 * caller must retire, or NULL. */
struct henge_view *view_set_swap(struct view_set *set, struct henge_view *view);
/* A later epoch_poll frees the view. */
void view_set_retire(struct view_set *set, struct henge_view *view, uint64_t now_ns);

/* For a node without readers: counts a view that is not built. */
static inline void view_set_advance(struct view_set *set, uint32_t absences) {
    set->number++;
    set->absences = absences;
}

/* Relaxed, because the caller is the only writer. */
static inline struct henge_view *view_set_current(const struct view_set *set) {
    return atomic_load_explicit(&set->current, memory_order_relaxed);
}

/* Returns the oldest view that a reader may still hold, or NULL if the node has no readers. */
static inline const struct henge_view *view_set_oldest(const struct view_set *set) {
    return set->retired_count > 0 ? set->retired[0] : view_set_current(set);
}

/* Returns true if no view is retired or pinned. */
bool view_set_is_reclaimed(const struct view_set *set);

/* Asserts that the views are in order, consistent and accounted for. O(views). */
void view_set_verify(const struct view_set *set);

#endif
