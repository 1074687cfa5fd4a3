/* core/node/views/view.h - the published view: an immutable snapshot of the members and rings.
 *
 * The gossip thread builds views (view_build.h) and retires them (view_set.h). Readers use them
 * inside read-side critical sections. */
#ifndef CORE_NODE_VIEWS_VIEW_H
#define CORE_NODE_VIEWS_VIEW_H

#include "base/epoch.h"
#include "core/node/views/live_status.h"
#include "core/node/rings/shared_ring.h"
#include "core/managed/views/view_topology.h"
#include "henge/inline.h"
#include "membership/membership.h"
#include "ring/endpoint_lookup.h"

struct view_set;

/* A member's state at the time the view was built. Readers fall back on these values if the live
 * status describes a later generation than record->held_generation. */
struct view_member {
    struct record *record; /* one reference */
    uint32_t version;
    uint16_t shown_slot;
    uint8_t status;
    bool is_evicted; /* LEFT by an operator's decision */
};

/* A view stores its members in parts, and all views of a thread share equal ones (view_parts.h). A
 * change to one member in ten thousand therefore copies one part, for all nodes together. */
enum { VIEW_PART_MEMBERS = 64 };

/* Maps between slots and members. Consecutive views share it until the set of members changes. */
struct view_slots {
    uint32_t references; /* gossip thread */
    uint32_t slots;      /* length of index_by_slot */
    uint32_t count;
    uint16_t *local_slots;    /* by index */
    uint16_t index_by_slot[]; /* shown slot -> index of the member + 1; 0 = absent */
};

struct henge_view {
    struct henge_inline_view header; /* its layout is 0 unless henge_inline_locate can decide */
    uint64_t number;
    struct epoch_entry entry;
    _Atomic uint32_t pins; /* by any thread; see henge_view_pin */
    uint64_t fingerprint;
    uint64_t retired_ns; /* set when it is replaced */
    const struct live_status *live_status;
    struct shared_ring *ring;
    struct shared_ring *ring_next;
    struct view_topology *topology; /* one reference; NULL in gossip mode */
    struct primary_lookup primaries;
    struct endpoint_lookup endpoints;
    struct endpoint_table *endpoint_table;    /* one reference, or NULL: see view_endpoints.h */
    struct shared_nearby_table *nearby_table; /* one reference, or NULL: see view_nearby.h */
    uint64_t endpoints_digest;                /* the sum of the members' endpoint_digest_term */
    struct role_rings role_rings[HENGE_RING_ROLES_MAX];
    struct view_set *set;         /* which has published it, and will free it */
    bool has_sought_nearby_table; /* see view_nearby_update */
    bool is_ring_pending;         /* the members imply a newer ring, which has not been built yet */
    uint32_t absences;            /* membership_absences; a change always publishes a new view */
    uint32_t count;
    uint32_t self_slot;
    uint32_t slots;                /* copied from view_slots, to save an indirection */
    const uint16_t *index_by_slot; /* likewise */
    struct view_slots *view_slots;
    const struct view_member *parts[]; /* members, ordered by name */
};

static inline const struct view_member *view_member_at(const struct henge_view *view,
                                                       size_t index) {
    return &view->parts[index / VIEW_PART_MEMBERS][index % VIEW_PART_MEMBERS];
}

/* Returns the member's slot in the node's table and in its live status. */
static inline uint32_t view_local_slot(const struct henge_view *view, size_t index) {
    return view->view_slots->local_slots[index];
}

/* Returns the member in a shown slot, or NULL. The slot may be HENGE_NO_SLOT. */
static inline const struct view_member *view_member_in_slot(const struct henge_view *view,
                                                            uint32_t shown_slot) {
    if (shown_slot >= view->slots || view->index_by_slot[shown_slot] == 0) {
        return NULL;
    }
    return view_member_at(view, view->index_by_slot[shown_slot] - 1U);
}

#endif
