/* core/service/node_topology.h - the node functions that the topology service uses.
 *
 * Any application thread. The record itself is in the view: view->topology. */
#ifndef CORE_SERVICE_NODE_TOPOLOGY_H
#define CORE_SERVICE_NODE_TOPOLOGY_H

#include "core/node/views/view.h"
#include "henge/node.h"

/* A node has at most one topology at a time. Returns false if it already has one. */
bool node_topology_claim(struct henge_node *node);
void node_topology_release(struct henge_node *node);
/* Draws a new random seed for the topology that has claimed the node. The seed is reproducible only
 * under a simulated clock, because a run must never recur. It is 0 on failure. */
enum henge_status node_topology_draw_seed(struct henge_node *node, uint64_t *seed_out);

/* Adopts and spreads a record that was read from the store. The caller has entered the node. After
 * HENGE_OK the view has the epoch, or will have it once a view can be published.
 *
 *   HENGE_CORRUPT, HENGE_UNSUPPORTED  As topology_record_decode.
 *   HENGE_FULL                        It exceeds ring.installed_bytes_max or ring.points_max.
 *
 * Otherwise as membership_install_topology. */
enum henge_status node_topology_adopt(struct henge_node *node, const void *bytes, size_t size);
/* The same for a record from data_dir: see membership_topology_restored. */
enum henge_status node_topology_restore(struct henge_node *node, const void *bytes, size_t size);

/* Returns whether the member with this index in the view is SUSPECT, and the suspicion is firm. */
bool node_suspicion_is_firm(const struct henge_view *view, size_t index);
/* Returns the installed ring from which the view's current ring was built, or NULL. */
const struct installed_ring *view_installed_ring(const struct henge_view *view);

/* See struct live_status. Wait-free. */
void node_topology_set_ready_epoch(struct henge_node *node, uint64_t epoch);
void node_topology_set_run_epoch(struct henge_node *node, uint64_t epoch);

#endif
