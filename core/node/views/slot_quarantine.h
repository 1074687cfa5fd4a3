/* core/node/views/slot_quarantine.h - decides when the slot of a forgotten member is reused.
 *
 * A forgotten member keeps both its local and its shown slot (rings/slot_map.h) until no view or
 * ring references them. Otherwise a reader of an old view would confuse it with the slot's next
 * member. Rings are published less often than members, so a view may have a member only in its
 * ring. For example:
 *
 *     view 7   lists b, and its ring has b     then b is forgotten
 *     view 8   shares that ring
 *     view 9   has a new ring                  b's slots are free once views 7 and 8 are
 *
 * Gossip thread only. */
#ifndef CORE_NODE_VIEWS_SLOT_QUARANTINE_H
#define CORE_NODE_VIEWS_SLOT_QUARANTINE_H

#include "core/node/views/view_set.h"

struct slot_wait {
    uint32_t slot;             /* local */
    uint64_t view_number;      /* the last view that may reference it, if only in its ring */
    uint64_t ring_publication; /* the first ring that does not */
};

struct slot_quarantine {
    struct memory *memory;
    struct slot_wait *waits;
    uint32_t count, capacity, capacity_max;
    /* Some forgotten slots are not in `waits`, because memory ran out or the node has no views. */
    bool has_unlisted;
    struct slot_wait longest; /* when this wait ends, so have all others, including the unlisted */
    uint64_t ring_publications; /* includes rings that turned out to be unchanged */
};

void slot_quarantine_init(struct slot_quarantine *quarantine, struct memory *memory,
                          uint32_t members_max);
void slot_quarantine_deinit(struct slot_quarantine *quarantine);

/* The member in this local slot is being forgotten. If the node's rings still have it, the caller
 * must arrange for new ones. Cannot fail. */
void slot_quarantine_add(struct slot_quarantine *quarantine, const struct view_set *views,
                         uint32_t slot, bool is_in_ring);
/* The view that is about to replace the current one has rebuilt rings. */
void slot_quarantine_ring_published(struct slot_quarantine *quarantine,
                                    const struct view_set *views);
/* Returns the slots that nothing references any more to the map and to the member table. */
void slot_quarantine_release(struct slot_quarantine *quarantine, const struct view_set *views,
                             struct slot_map *map, struct membership *membership);

/* Asserts that the members of all views still have their slots, and that no forgotten slot has been
 * lost or reused early. O(views * members). */
void slot_quarantine_verify(const struct slot_quarantine *quarantine, const struct view_set *views,
                            const struct slot_map *map, const struct table *table);

#endif
