/* core/health/condition_secrets.h - the rule for a file with a secret that other users can reach.
 * core/background/secret_watch.h finds such files. Gossip thread. */
#ifndef CORE_HEALTH_CONDITION_SECRETS_H
#define CORE_HEALTH_CONDITION_SECRETS_H

#include "henge/conditions.h"

bool secret_exposed_holds(const struct henge_node *node, uint64_t now_ns);
void secret_exposed_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
