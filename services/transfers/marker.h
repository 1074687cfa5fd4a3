/* services/transfers/marker.h - reads the markers of the stores of one role. Stores pair by name.
 * membership/state/store_marker.h has their format. Any thread. */
#ifndef SERVICES_TRANSFERS_MARKER_H
#define SERVICES_TRANSFERS_MARKER_H

#include "core/roles/store_link.h"

void markers_read(const struct henge_member *member, uint32_t role_id, struct markers *markers_out);
/* Returns NULL if the member has no store of this name. */
const struct marker *markers_find(const struct markers *markers, uint32_t name_id);

/* A member's disk still belongs to its store after its transfers have been destroyed. It then keeps
 * a *closed* marker, "ROLE NAME 0", which says only that. The functions above skip it, as they do
 * any marker without an instance. */
void marker_write_closed(const struct store_link *link, char text_out[STORE_MARKER_BYTES]);
/* Returns whether the member has a closed marker with the link's role and name. */
bool marker_is_closed(const struct henge_member *member, const struct store_link *link);

#endif
