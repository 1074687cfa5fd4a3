/* services/transfers/marker.h - the metadata pair with which a store introduces itself and reports
 * its progress. Any thread.
 *
 *     henge.store.NN = ROLE NAME INSTANCE DIGEST CLEAR       (hexadecimal numbers)
 *
 * ROLE and NAME are the ids of the store's role and name, and INSTANCE is unique within the
 * process. DIGEST is that of the ranges that the store last had complete for the next ring. CLEAR
 * is 1 if it has handed off everything.
 *
 * Markers pace joins and drains. They are never evidence for a DELETE, because a digest recurs when
 * a ring changes back.
 *
 * If the application's metadata leaves no space for them, a node's markers are *unlisted*: its
 * record has only henge.arrived. Every change of a marker still raises the record's payload
 * version, and the other stores then request the markers (STORE_GET_MARKERS in store_wire.h). */
#ifndef SERVICES_TRANSFERS_MARKER_H
#define SERVICES_TRANSFERS_MARKER_H

#include "core/roles/store_link.h"

struct marker {
    uint32_t role_id, name_id, instance; /* see struct store_link */
    uint32_t digest; /* of its ranges in the next ring, when it last had all of them; or 0 */
    bool is_clear;   /* it will own nothing, and the owners have everything that it stores */
};

/* The stores of one member for one role, in the order of their keys. */
struct markers {
    struct marker all[STORE_LINKS_MAX];
    uint32_t count;
};

void marker_write(const struct marker *marker, char text_out[STORE_MARKER_BYTES]);
/* Returns whether the record has a marker for any role. */
bool markers_read(const struct henge_member *member, uint32_t role_id, struct markers *markers_out);
void markers_read_unlisted(const struct store_unlisted *unlisted, uint32_t role_id,
                           struct markers *markers_out);
/* Returns NULL if the member has no store of this name. */
const struct marker *markers_find(const struct markers *markers, uint32_t name_id);
/* Applications written for earlier releases may name their stores differently on every node. Those
 * stores pair in the order of creation. Returns the counterpart of the store `name_id`, or NULL. */
const struct marker *markers_pair_by_order(const struct markers *own, uint32_t name_id,
                                           const struct markers *other);

#endif
