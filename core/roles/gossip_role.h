/* core/roles/gossip_role.h - the gossip role: the gossip halves of all nodes of a runtime, the
 * control calls, the publication and reclamation of views. Gossip thread only. */
#ifndef CORE_ROLES_GOSSIP_ROLE_H
#define CORE_ROLES_GOSSIP_ROLE_H

#include "core/roles/key_spread.h"
#include "core/roles/role_loop.h"

/* How many nodes of a runtime may pull an offered table concurrently. Thousands would use up the
 * streams that joins and probes also need, and their tables would evict each other from the CPU
 * caches. */
enum { OFFER_PULLERS_MAX = 64 };

struct gossip_role {
    struct role_loop loop;
    struct key_spread keys;
    uint64_t reclaimed_ns;    /* the last reclamation pass */
    uint64_t reclaim_wait_ns; /* until the next pass; grows while a reader holds a view */
    uint64_t evict_ns;        /* when unused rings may be freed */
    uint64_t iteration_ns;    /* when the last iteration began */
    uint64_t behind_ns;       /* rises while iterations are late or full, and falls otherwise */
    uint32_t pullers[OFFER_PULLERS_MAX], pullers_count; /* node IDs */
    struct control *controls; /* the application's calls in progress, oldest first */
    uint64_t controls_due_ns; /* when to check them again */
};

struct gossip_role *gossip_role_create(struct henge_runtime *runtime);
void gossip_role_destroy(struct gossip_role *role);
struct thread_role gossip_role_thread_role(struct gossip_role *role);

/* gossip_changes.c: executes a call that changes the node, and returns its result. */
enum henge_status gossip_role_change(struct gossip_role *role, struct control *control,
                                     uint64_t now_ns);
/* gossip_control.c: starts new control calls, and continues those in progress. */
void gossip_role_controls(struct gossip_role *role, uint64_t now_ns);
/* gossip_control.c: after each step of the node, reports the result of a join or leave to the
 * application, whether or not a call is still waiting for it. */
void gossip_role_outcomes(struct henge_node *node, uint64_t now_ns);

#endif
