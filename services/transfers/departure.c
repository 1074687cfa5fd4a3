/* services/transfers/departure.c - the store's part in a drain, or in a drop of its weight to 0.
 * core/roles/store_departure.h has the node's part.
 *
 * To the store, both look like a drain. It asks the node before it reports DRAINED, because only
 * the node knows which of the two it is, and whether it has just been withdrawn. */
#include "services/transfers/transfers_internal.h"

bool departure_lacks_successors(const struct henge_transfers *transfers) {
    const struct store_peer *self = transfers->self;
    /* A member that drains without a place takes no owner away. */
    const bool is_outsider =
        self->state == HENGE_RING_DRAINING && !self->is_in_ring[HENGE_RING_CURRENT];
    return !self->is_in_ring[HENGE_RING_NEXT] && !is_outsider &&
           henge_ring_members_count(transfers->rings.of[HENGE_RING_NEXT]) < transfers->replicas &&
           !atomic_load_explicit(&transfers->link->may_shrink_ring, memory_order_relaxed) &&
           !MUTANT(RELEASED_WITHOUT_SUCCESSORS);
}

void departure_step(struct henge_transfers *transfers) {
    struct release *release = &transfers->release;
    const bool has_nothing =
        !peer_is_in_a_ring(transfers->self) && transfers->holdings.stored.count == 0;
    struct store_call call = {.operation = STORE_LET_GO,
                              .has_let_go = release->drain != DRAIN_NONE || has_nothing};
    if (release->drain == DRAIN_NONE && call.has_let_go == transfers->departure.has_let_go) {
        return;
    }
    if (store_call(transfers, &call) == HENGE_OK) {
        transfers->departure.has_let_go = call.has_let_go;
    }
    if (!call.is_leaving) {
        release_cancel_drain(release);
    }
}

enum henge_status henge_node_force_drain(struct henge_node *node) {
    struct store_call call = {.operation = STORE_FORCE_DRAIN};
    struct control control = {.kind = CONTROL_STORE, .store = &call};
    return node_call(node, &control);
}
