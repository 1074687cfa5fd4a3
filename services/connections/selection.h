/* services/connections/selection.h - evaluates a selection (henge/members.h) against a member's
 * record. */
#ifndef SERVICES_CONNECTIONS_SELECTION_H
#define SERVICES_CONNECTIONS_SELECTION_H

#include "henge/members.h"
#include "membership/state/record.h"

/* Any thread, while a view holds the record. */
bool selection_matches(const struct henge_selection *selection, const struct record *record);

#endif
