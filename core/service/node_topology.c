/* core/service/node_topology.c - see node_topology.h. */
#include "core/service/node_topology.h"
#include "base/hash.h"
#include "core/runtime/node_random.h"
#include "core/runtime/registry.h"

/* Acquire: pairs with node_topology_release. */
bool node_topology_claim(struct henge_node *node) {
    return !atomic_exchange_explicit(&node->has_topology, true, memory_order_acquire);
}

/* Release: pairs with node_topology_claim. */
void node_topology_release(struct henge_node *node) {
    atomic_store_explicit(&node->has_topology, false, memory_order_release);
}

enum henge_status node_topology_draw_seed(struct henge_node *node, uint64_t *seed_out) {
    uint8_t bytes[16];
    const uint64_t purpose = hash64_pair(hash64_text("topology"), node->topologies_created++);
    const enum henge_status status = node_random_bytes(node, purpose, bytes, sizeof(bytes));
    *seed_out = status == HENGE_OK ? hash64(bytes, sizeof(bytes)) : 0;
    return status;
}

enum henge_status node_topology_adopt(struct henge_node *node, const void *bytes, size_t size) {
    struct control control = {.kind = CONTROL_ADOPT_TOPOLOGY,
                              .adopt_topology = {.bytes = bytes, .size = size}};
    return node_control(node, &control);
}

enum henge_status node_topology_restore(struct henge_node *node, const void *bytes, size_t size) {
    struct control control = {
        .kind = CONTROL_ADOPT_TOPOLOGY,
        .adopt_topology = {.bytes = bytes, .size = size, .is_restored = true}};
    return node_control(node, &control);
}

/* Release: pairs with the acquire loads in core/managed/api/primary.c, so that a request admitted
 * in this epoch sees the writes that were admitted under older views. */
void node_topology_set_ready_epoch(struct henge_node *node, uint64_t epoch) {
    atomic_store_explicit(&node->live_status.ready_epoch, epoch, memory_order_release);
}

/* Release: pairs with the acquire load in henge_quorum_begin. */
void node_topology_set_run_epoch(struct henge_node *node, uint64_t epoch) {
    atomic_store_explicit(&node->live_status.run_epoch, epoch, memory_order_release);
}

bool node_suspicion_is_firm(const struct henge_view *view, size_t index) {
    return live_status_is_firm(view->live_status, view_local_slot(view, index),
                               view_member_at(view, index)->record->held_generation);
}

const struct installed_ring *view_installed_ring(const struct henge_view *view) {
    return view->ring->installed != NULL ? view->ring->installed->ring : NULL;
}
