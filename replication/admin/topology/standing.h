/* standing.h - whether a member has caught up after a start. /readyz and the readiness that is
 * reported to systemd both use it. Call it on the thread that polls the topology. */
#ifndef REPLICATION_ADMIN_TOPOLOGY_STANDING_H
#define REPLICATION_ADMIN_TOPOLOGY_STANDING_H

#include <henge/conditions.h>
#include <henge/topology.h>
#include <string.h>

/* A rolling update stops the next member once this one is ready, so this one must have its data
 * and its vote by then. */
static inline bool member_is_behind(struct henge_topology *topology, const char *name) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    henge_topology_status(topology, &status);
    /* A member that has lost its disk has no epoch until a coordinator has read the store. */
    if (status.epoch == 0) {
        return status.coordinator[0] != '\0' && !status.is_unmanaged &&
               (status.store == HENGE_STORE_UNKNOWN || status.store == HENGE_STORE_OK);
    }
    for (size_t i = 0; henge_topology_member_at(topology, i, &member) == HENGE_OK; i++) {
        if (strcmp(member.name, name) == 0) {
            /* After a restart, the saved epoch may still show the previous process as up. */
            return (member.weight != 0 || member.next_weight != 0) &&
                   (member.status != HENGE_ROSTER_UP || member.presence != HENGE_PRESENCE_RECORDED);
        }
    }
    return false;
}

/* Returns true if keys are unavailable while another owner is not running. A member that is behind
 * may then be unable to catch up until that owner starts. The condition is raised only after some
 * seconds, so this does not apply to a member that has yet to hear from its running peers. */
static inline bool cluster_awaits_owners(struct henge_node *node, struct henge_topology *topology) {
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    if (!henge_condition_is_active(node, "keys_unavailable")) {
        return false;
    }
    for (size_t i = 0; henge_topology_member_at(topology, i, &member) == HENGE_OK; i++) {
        if (member.owns_keys && member.presence == HENGE_PRESENCE_GONE) {
            return true;
        }
    }
    return false;
}

#endif
