/* core/api/node_join.h - henge_node_join: resolves the seeds and asks the gossip thread to contact
 * them.
 *
 * If no name can be resolved, the join starts without seeds and keeps the names, which maintenance
 * then retries. */
#ifndef CORE_API_NODE_JOIN_H
#define CORE_API_NODE_JOIN_H

#include "core/runtime/runtime_internal.h"

/* Makes one attempt to continue a join whose seeds could not be resolved. One thread at a time. */
void node_join_retry(struct henge_node *node);
/* Frees the saved names of such a join. */
void node_join_forget(struct henge_node *node);

#endif
