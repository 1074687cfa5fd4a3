/* json_conditions.h - the library's health conditions (henge/conditions.h) in the daemon's replies.
 * Main thread only. */
#ifndef ADMIN_JSON_JSON_CONDITIONS_H
#define ADMIN_JSON_JSON_CONDITIONS_H

#include <henge/henge.h>
#include <jansson.h>

/* Adds "members_down" (a count) and "conditions", the most severe first. Each condition has "name",
 * "severity", "cause", "remedy", "since", "blocks_readiness" and "blocks_stability". If the
 * application has defined conditions, "application_conditions" has their names. */
enum henge_status json_put_conditions(json_t *document, struct henge_node *node);

/* Adds "hint" if a critical condition means that this node's view cannot be trusted. */
void json_put_hint(json_t *document, struct henge_node *node);

#endif
