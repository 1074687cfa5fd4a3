/* core/health/condition_readers.h - the rules for views that the application holds. Gossip
 * thread. */
#ifndef CORE_HEALTH_CONDITION_READERS_H
#define CORE_HEALTH_CONDITION_READERS_H

#include "henge/conditions.h"

/* A reader keeps a replaced view in an open read-side critical section. Pins are meant for long
 * work, so they do not count. */
bool reader_stalled_holds(const struct henge_node *node, uint64_t now_ns);
void reader_stalled_describe(const struct henge_node *node, struct henge_condition_state *out);
/* Returns the time before which the rule cannot hold, or TIME_NEVER. */
uint64_t reader_stalled_earliest_ns(const struct henge_node *node);

/* A view is due, but cannot be published, for whatever reason. */
bool views_blocked_holds(const struct henge_node *node, uint64_t now_ns);
void views_blocked_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
