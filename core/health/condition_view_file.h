/* core/health/condition_view_file.h - the rule for a view_file that is not being updated. Gossip
 * thread. */
#ifndef CORE_HEALTH_CONDITION_VIEW_FILE_H
#define CORE_HEALTH_CONDITION_VIEW_FILE_H

#include "henge/conditions.h"

bool view_file_stale_holds(const struct henge_node *node, uint64_t now_ns);
void view_file_stale_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
