/* core/background/kept_placement.h - keeps a restart from moving keys under the storage policy.
 *
 * A member's *placement* is what decides its keys, apart from its name and weight: its zone and
 * region, its tokens, its role if roles have rings, and the cluster's salt and ring.even_zones. A
 * starting member takes it from the first of these that applies:
 *
 *   1. Its configuration, if ring.placement_version is higher than the saved one.
 *   2. Its data_dir (placement_file.h).
 *   3. The predecessor whose place it takes (membership/protocol/lifecycle/place.h).
 *   4. Its configuration.
 *
 * Unless ring.token_choices is set, a member chooses tokens only where that cannot move a key: it
 * awaits its data, no process has used its data_dir, it has no managed topology, and its transfers
 * say that it is empty (core/node/gossip_tokens.c). Whether or not it would choose, it keeps the
 * saved tokens, even in the first case, or those of its predecessor.
 *
 * The salt is a secret that is not saved, so a member with another one refuses to start. The
 * condition placement_kept reports all other differences from the configuration. */
#ifndef CORE_BACKGROUND_KEPT_PLACEMENT_H
#define CORE_BACKGROUND_KEPT_PLACEMENT_H

#include "core/storage/placement_file.h"
#include "membership/state/settings.h"

struct henge_node;

/* Call this after maintenance_open, before the node starts. Returns false, with the reason, if it
 * must not start. May change the node's ring.even_zones. Application thread. */
bool kept_placement_open(struct henge_node *node, char *reason, size_t capacity);
/* Adjusts the node's first record and its settings. `self` then points into the node's files.
 * Gossip thread. */
void kept_placement_apply(const struct henge_node *node, struct record_fields *self,
                          struct membership_settings *settings);
/* Writes what to save, or all zero if the file should stay as it is. Gossip thread. */
void kept_placement_collect(const struct henge_node *node, struct saved_placement *placement_out);

#endif
