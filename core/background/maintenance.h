/* core/background/maintenance.h - a node's periodic blocking work, which its event loops must not
 * do: re-resolving seed names and writing the files in data_dir. It runs on the maintenance thread
 * (core/api/node_maintain.h) or in a caller of henge_node_maintain, and reaches the gossip thread
 * through control calls. */
#ifndef CORE_BACKGROUND_MAINTENANCE_H
#define CORE_BACKGROUND_MAINTENANCE_H

#include "core/runtime/runtime_internal.h"

/* At node creation: opens its files, and sets its first generation above all earlier ones. */
void maintenance_open(struct henge_node *node);
/* At node creation: returns the members that it knew before the restart. */
uint32_t maintenance_peers(struct henge_node *node, struct former_peer peers_out[PEERS_FILE_MAX]);
/* Gossip thread, at node creation: reinstalls the ring that was saved. */
void maintenance_install(struct henge_node *node, uint64_t now_ns);
/* Gossip thread: collects the state to save in the files. */
void maintenance_collect(struct henge_node *node, struct node_facts *facts);
/* Resolves seed names again and writes the files that are due. One thread at a time. */
enum henge_status maintenance_run(struct henge_node *node);
/* Wakes the maintenance thread, if any. Any thread. Release: pairs with maintainer_main. */
static inline void maintenance_request(struct henge_runtime *runtime) {
    atomic_store_explicit(&runtime->maintainer.is_wanted, 1, memory_order_release);
    futex_wake_all(&runtime->maintainer.is_wanted);
}
/* Saves the current weight and ring state, so that they survive a restart. */
enum henge_status maintenance_keep_ring_settings(struct henge_node *node);
/* Immediately writes everything that has changed. Does nothing without a data_dir. */
enum henge_status maintenance_write(struct henge_node *node);
/* Before the node is destroyed: writes the files once more. */
void maintenance_finish(struct henge_node *node);
/* Writes the keys, if they have changed. The runtime must be running. */
enum henge_status maintenance_keep_keys(struct henge_node *node);

#endif
