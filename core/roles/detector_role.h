/* core/roles/detector_role.h - the detector role: the detector halves of all nodes of a runtime.
 * Neither gossip nor the application can block it. Detector thread only. */
#ifndef CORE_ROLES_DETECTOR_ROLE_H
#define CORE_ROLES_DETECTOR_ROLE_H

#include "core/roles/role_loop.h"

struct detector_role {
    struct role_loop loop;
    uint32_t inbox_permille; /* queue occupancy at the start of this iteration */
    uint64_t lateness_ns;    /* of this iteration, relative to its earliest deadline */
    uint64_t backlog_ns;     /* how long io has been behind with its input */
    uint64_t hints_held_ns;  /* the application's hints wait until this time; 0: they do not */
};

struct detector_role *detector_role_create(struct henge_runtime *runtime);
void detector_role_destroy(struct detector_role *role);
struct thread_role detector_role_thread_role(struct detector_role *role);

#endif
