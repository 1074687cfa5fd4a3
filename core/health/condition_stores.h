/* core/health/condition_stores.h - the condition stores_differ, for a store that membership has
 * kept out (store_check.h). Transfers post it for one that has got in. Gossip thread only. */
#ifndef CORE_HEALTH_CONDITION_STORES_H
#define CORE_HEALTH_CONDITION_STORES_H

#include "henge/conditions.h"
#include "henge/node.h"

bool stores_differ_holds(const struct henge_node *node, uint64_t now_ns);
void stores_differ_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
