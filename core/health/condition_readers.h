/* core/health/condition_readers.h - the rule for readers that keep a replaced view in an open
 * read-side critical section. Pins are meant for long work, so they do not count. Gossip thread. */
#ifndef CORE_HEALTH_CONDITION_READERS_H
#define CORE_HEALTH_CONDITION_READERS_H

#include "henge/conditions.h"

bool reader_stalled_holds(const struct henge_node *node, uint64_t now_ns);
void reader_stalled_describe(const struct henge_node *node, struct henge_condition_state *out);
/* Returns the time before which the rule cannot hold, or TIME_NEVER. */
uint64_t reader_stalled_earliest_ns(const struct henge_node *node);

#endif
