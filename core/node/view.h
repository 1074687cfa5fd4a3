/* core/node/view.h - the published view: an immutable snapshot of the members and rings.
 *
 * The gossip thread builds and retires views (gossip_view.c), and readers use them inside read-side
 * critical sections. Consecutive views share a ring until it changes, and the gossip thread counts
 * its references. */
#ifndef CORE_NODE_VIEW_H
#define CORE_NODE_VIEW_H

#include "base/epoch.h"
#include "core/node/live_status.h"
#include "core/node/ring_cache.h"
#include "core/node/view_topology.h"
#include "henge/reader.h"
#include "membership/membership.h"

struct gossip_node;

/* A ring, shared by a node and its views. Gossip thread only, except for the ring and the installed
 * version, which are immutable. */
struct shared_ring {
    struct henge_ring *ring; /* the per-node header: version and live status */
    struct ring_table *table;
    uint32_t references;
    uint64_t installed_version;          /* 0: the ring follows the membership */
    struct installed_members *installed; /* NULL if that is 0; reserves its members' slots */
};

/* The rings built from the members that have one role. Both are NULL in an unused entry. */
struct role_rings {
    const char *role; /* owned by the node */
    struct shared_ring *current;
    struct shared_ring *next;
    uint64_t version; /* of the current ring; node-local */
};

/* A member's state at the time the view was built. Readers fall back on these values if the live
 * status describes a later generation than record->held_generation. */
struct view_member {
    struct record *record; /* one reference */
    uint32_t version;
    uint16_t slot; /* node-local */
    uint8_t status;
    bool is_evicted; /* LEFT by an operator's decision */
};

/* A view stores its members in chunks, and views share unchanged chunks. A change to one member in
 * ten thousand therefore copies one chunk instead of the whole view. */
enum { VIEW_PART_MEMBERS = 64 };

/* Maps between slots and members. Consecutive views share it until the set of members changes. */
struct view_slots {
    uint32_t references; /* gossip thread */
    uint32_t slots;      /* length of index_by_slot */
    uint32_t count;
    uint16_t *shown_slots;    /* by index */
    uint16_t index_by_slot[]; /* shown slot -> index of the member + 1; 0 = absent */
};

struct henge_view {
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
    struct role_rings role_rings[HENGE_RING_ROLES_MAX];
    struct gossip_node *node;
    bool is_ring_pending; /* the members imply a newer ring, which has not been built yet */
    uint32_t absences;    /* membership_absences; a change always publishes a new view */
    uint32_t count;
    uint32_t self_slot;
    uint32_t slots;                /* copied from view_slots, to save an indirection */
    const uint16_t *index_by_slot; /* likewise */
    struct view_slots *view_slots;
    struct view_member *parts[]; /* members, ordered by name */
};

static inline const struct view_member *view_member_at(const struct henge_view *view,
                                                       size_t index) {
    return &view->parts[index / VIEW_PART_MEMBERS][index % VIEW_PART_MEMBERS];
}

#endif
