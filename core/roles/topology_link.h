/* core/roles/topology_link.h - the state that a struct henge_topology obtains from the gossip
 * thread, through the control call CONTROL_TOPOLOGY_LINK. */
#ifndef CORE_ROLES_TOPOLOGY_LINK_H
#define CORE_ROLES_TOPOLOGY_LINK_H

#include "henge/node.h"

struct topology_link_call {
    /* Stop advertising JOINING because of ring.await_data. The roster decides when a member owns
     * keys, and it admits only members that advertise ACTIVE. */
    bool ends_await_data;

    /* Results. */
    uint64_t oldest_epoch;      /* the lowest of any view that is still held; 0 is gossip mode */
    uint64_t installed_version; /* of the last ring that the application installed, or 0 */
    bool has_transfers;
    bool is_moving; /* a struct henge_transfers of the node has not settled in the current ring */
};

/* Gossip thread. Always succeeds. */
enum henge_status topology_link_serve(struct henge_node *node, struct topology_link_call *call);

#endif
