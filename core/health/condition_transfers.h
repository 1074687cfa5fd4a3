/* core/health/condition_transfers.h - the rules of data_incomplete and await_data_missing, and the
 * transfers' metrics.
 *
 * The first and the last are derived from the markers in the newest view
 * (membership/state/store_marker.h), so a member that stores nothing reports them too. Gossip
 * thread only. */
#ifndef CORE_HEALTH_CONDITION_TRANSFERS_H
#define CORE_HEALTH_CONDITION_TRANSFERS_H

#include "henge/conditions.h"

/* Call this before each evaluation. O(members) if the view has changed and transfers are in use. */
void transfer_inputs_sample(struct henge_node *node, uint64_t now_ns);
/* Returns when a postponed sample is due, or TIME_NEVER. */
uint64_t transfer_inputs_deadline(const struct henge_node *node);

bool data_incomplete_holds(const struct henge_node *node, uint64_t now_ns);
void data_incomplete_describe(const struct henge_node *node, struct henge_condition_state *out);
bool await_data_missing_holds(const struct henge_node *node, uint64_t now_ns);
void await_data_missing_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
