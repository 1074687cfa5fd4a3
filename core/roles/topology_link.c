/* core/roles/topology_link.c - see topology_link.h. */
#include "core/roles/topology_link.h"
#include "core/roles/store_link.h"
#include "core/runtime/runtime_internal.h"

static uint64_t oldest_epoch(const struct gossip_node *gossip) {
    const struct henge_view *oldest = view_set_oldest(&gossip->views);
    return oldest->primaries.epoch;
}

enum henge_status topology_link_serve(struct henge_node *node, struct topology_link_call *call) {
    const struct gossip_node *gossip = node->gossip;
    const struct henge_view *view = view_set_current(&gossip->views);
    /* A failover waits for this grace period, so do not leave it to the reclamation timer. */
    if (oldest_epoch(gossip) < view->primaries.epoch) {
        (void)epoch_poll(node->runtime->epochs);
    }
    call->oldest_epoch = oldest_epoch(gossip);

    const struct installed_ring *installed = membership_installed_ring(gossip->membership);
    call->installed_version = installed != NULL ? installed->id.version : 0;
    call->has_transfers = node->store_links != NULL;
    call->is_moving = false;
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        /* A second pair of rings is one that the store has not polled yet. */
        call->is_moving |=
            link->rings_count > 1 || !atomic_load_explicit(&link->is_settled, memory_order_relaxed);
    }
    if (call->ends_await_data && (!call->has_transfers || gossip->topology != NULL)) {
        membership_await_data(gossip->membership, false);
    }
    return HENGE_OK;
}
