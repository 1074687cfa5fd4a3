/* core/roles/placement_writer.h - saves tokens, rings and keys as soon as they change.
 *
 * All three can change without any call from the application. Tokens and rings determine ownership
 * after a restart, and a key rotation waits for the keys to be saved, so none of them can wait for
 * the maintenance thread, which may be blocked on the resolver. The runtime's threads must not
 * block on the disk, so the gossip thread starts a short-lived thread, at most one per runtime at a
 * time. With `threads = 0`, or if no thread can be started, maintenance saves them. */
#ifndef CORE_ROLES_PLACEMENT_WRITER_H
#define CORE_ROLES_PLACEMENT_WRITER_H

#include "core/runtime/runtime_internal.h"

/* Gossip thread, after each step of the node. Does nothing without a data_dir. */
void placement_writer_check(struct henge_node *node);
/* Gossip thread: saves everything that has changed. */
void placement_writer_request(struct henge_node *node);

#endif
