/* core/managed/views/view_topology.h - one epoch of a managed topology, as views hold it.
 *
 * The record is decoded and indexed once per gossip thread, and shared by all of the thread's nodes
 * and their views. The gossip thread creates it and counts its references. Everything else in it is
 * immutable, so any thread that holds a view may read it.
 *
 * Invariant: a view's rings are those of its record. */
#ifndef CORE_MANAGED_VIEWS_VIEW_TOPOLOGY_H
#define CORE_MANAGED_VIEWS_VIEW_TOPOLOGY_H

#include "membership/state/topology_blob.h"
#include "core/managed/record/primary_table.h"

struct installed_members;
struct ring_cache;

struct view_topology {
    struct primary_table primaries;
    struct topology_record record;
    struct topology_blob *blob; /* one reference; the record's strings point into it */
    uint16_t *slots;            /* by roster index; each is held in ring_cache.slots */

    /* Gossip thread only. */
    struct installed_members *rings; /* shared by all epochs that have the same rings */
    struct view_topology *next;      /* in ring_cache.topologies */
    uint64_t points_max;             /* of the larger ring */
    uint32_t references;
};

/* Gossip thread. Returns one reference in *topology_out, which the caller releases even after a
 * failure. */
enum henge_status view_topology_get(struct ring_cache *cache, struct topology_blob *blob,
                                    struct view_topology **topology_out);

/* Gossip thread. NULL is ignored by these two. */
static inline struct view_topology *view_topology_retain(struct view_topology *topology) {
    if (topology != NULL) {
        topology->references++;
    }
    return topology;
}
void view_topology_release(struct ring_cache *cache, struct view_topology *topology);

/* Returns the slot of a roster member. Every member has one, even if it is in neither ring. */
static inline uint32_t view_topology_slot(const struct view_topology *topology, uint32_t index) {
    return topology->slots[index];
}

/* Returns the roster index of the member in this slot, or HENGE_NO_SLOT. */
static inline uint32_t view_topology_index(const struct view_topology *topology, uint32_t slot) {
    return primary_table_index(&topology->primaries, slot);
}

#endif
