/* services/transfers/marker.h - reads the markers of the stores of one role. Stores pair by name.
 * membership/state/store_marker.h has their format. Any thread. */
#ifndef SERVICES_TRANSFERS_MARKER_H
#define SERVICES_TRANSFERS_MARKER_H

#include "core/roles/store_link.h"

void markers_read(const struct henge_member *member, uint32_t role_id, struct markers *markers_out);
/* Returns NULL if the member has no store of this name. */
const struct marker *markers_find(const struct markers *markers, uint32_t name_id);

#endif
