/* core/api/members.h - the tags of a member: its role, region, zone and metadata. Any thread,
 * while a view holds the record. */
#ifndef CORE_API_MEMBERS_H
#define CORE_API_MEMBERS_H

#include "henge/members.h"
#include "membership/state/record.h"

/* Returns the value of "role", "region", "zone" or a metadata key, or NULL if the member has
 * none. */
const char *member_value(const struct record *record, const char *key);
/* True if the view lists the member in this slot as LEFT because it was evicted. */
bool member_is_evicted(const struct henge_view *view, uint32_t slot);

#endif
