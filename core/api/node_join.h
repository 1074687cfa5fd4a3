/* core/api/node_join.h - henge_node_join: resolves seeds, and has the gossip thread ask them.
 *
 * If none of the names can be resolved, the join begins without seeds, and its names are kept.
 * Maintenance then looks them up again. */
#ifndef CORE_API_NODE_JOIN_H
#define CORE_API_NODE_JOIN_H

#include "core/runtime/runtime_internal.h"

/* Tries once to go on with a join whose seeds had no address. One thread at a time. */
void node_join_again(struct henge_node *node);
/* Frees the names of such a join. */
void node_join_forget(struct henge_node *node);

#endif
