/* ring_state.c - see ring_state.h. */
#include "replication/admin/replica_server/ring_state.h"

#include <stdio.h>

enum henge_status ring_state_change(struct henge_node *node, enum henge_ring_state state,
                                    uint32_t replicas, char *reason_out, size_t reason_bytes) {
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_member self;
    enum henge_status status = henge_reader_create(node, "server commands", &reader);
    if (status != HENGE_OK) {
        return status;
    }
    henge_reader_begin(reader, &view);
    const size_t owners = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
    status = henge_members_by_slot(view, henge_view_self(view), &self);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    if (status != HENGE_OK || self.ring_state == state) {
        return status;
    }
    const char *obstacle = NULL;
    if (replicas == 0) {
        obstacle = "the cluster has not formed yet";
    } else if (self.ring_state != HENGE_RING_ACTIVE && self.ring_state != HENGE_RING_DRAINING) {
        obstacle = "this member is still fetching its keys";
    } else if (state == HENGE_RING_DRAINING && owners <= replicas) {
        obstacle = "too few members would remain to take over the keys; add one first";
    } else {
        return henge_node_set_ring_state(node, state);
    }
    snprintf(reason_out, reason_bytes, "%s", obstacle);
    return HENGE_REFUSED;
}
