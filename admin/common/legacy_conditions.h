/* legacy_conditions.h - derives health conditions from the replies of a daemon that predates them.
 *
 * Current daemons report the library's conditions, and nothing here applies to them. Any thread. */
#ifndef ADMIN_COMMON_LEGACY_CONDITIONS_H
#define ADMIN_COMMON_LEGACY_CONDITIONS_H

#include <jansson.h>

/* Returns a new array like the "conditions" of a current daemon, from the replies to `info` and
 * `members`. If `members` is NULL, conditions about other members are left out. */
json_t *legacy_conditions(const json_t *info, const json_t *members);

#endif
