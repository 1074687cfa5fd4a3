/* core/runtime/maintenance.h - periodic work of a node that blocks, so its own threads must not do
 * it: resolving the names of seeds again, and writing the files of data_dir. The maintenance
 * thread (core/api/node_maintain.h) or a caller of henge_node_maintain does it, and asks the gossip
 * thread by a control call. */
#ifndef CORE_RUNTIME_MAINTENANCE_H
#define CORE_RUNTIME_MAINTENANCE_H

#include "core/runtime/runtime_internal.h"

/* When a node is created: opens its files and sets its first generation, above all earlier ones. */
void maintenance_open(struct henge_node *node);
/* When a node is created: the members that it knew before. */
uint32_t maintenance_peers(struct henge_node *node, struct henge_address peers_out[PEERS_FILE_MAX]);
/* Gossip thread, when the node begins: installs the ring that it had before. */
void maintenance_install(struct henge_node *node, uint64_t now_ns);
/* Gossip thread: what the files are to say. */
void maintenance_collect(struct gossip_node *gossip, struct node_facts *facts);
/* Resolves seed names again and writes the files that are due. One thread at a time. */
enum henge_status maintenance_run(struct henge_node *node);
/* Wakes the maintenance thread, if any. Any thread. Release: pairs with maintainer_main. */
static inline void maintenance_request(struct henge_runtime *runtime) {
    atomic_store_explicit(&runtime->maintainer.is_wanted, 1, memory_order_release);
    futex_wake_all(&runtime->maintainer.is_wanted);
}
/* Saves the current weight and ring state, so that they survive a restart. */
enum henge_status maintenance_keep_ring_settings(struct henge_node *node);
/* Writes all that has changed, at once. Does nothing without a data_dir. */
enum henge_status maintenance_write(struct henge_node *node);
/* Before the node is destroyed: writes the files once more. */
void maintenance_finish(struct henge_node *node);
/* Writes the keys, if they have changed. The runtime runs. */
enum henge_status maintenance_keep_keys(struct henge_node *node);

#endif
