/* services/transfers/marker.h - reads the markers of the stores of one role. Stores pair by name.
 * membership/state/store_marker.h has their format. Any thread.
 *
 * If the application's metadata leaves no space for them, a node's markers are *unlisted*: its
 * record has only henge.arrived. Every change of a marker still raises the record's payload
 * version, and the other stores then request the markers (STORE_GET_MARKERS in store_wire.h). */
#ifndef SERVICES_TRANSFERS_MARKER_H
#define SERVICES_TRANSFERS_MARKER_H

#include "core/roles/store_link.h"

/* Returns whether the record has a marker for any role. */
bool markers_read(const struct henge_member *member, uint32_t role_id, struct markers *markers_out);
void markers_read_unlisted(const struct store_unlisted *unlisted, uint32_t role_id,
                           struct markers *markers_out);
/* Returns NULL if the member has no store of this name. */
const struct marker *markers_find(const struct markers *markers, uint32_t name_id);

#endif
