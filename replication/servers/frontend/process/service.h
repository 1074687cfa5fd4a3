/* service.h - what kv and rocks report to a service manager. Only for the thread that polls the
 * topology.
 *
 * A member is ready once it has caught up, so that `systemctl restart` returns when the next member
 * may be stopped. A member of a cluster that has yet to form has nothing to catch up on, and is
 * ready immediately: the others can then be started one after another. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_SERVICE_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_SERVICE_H

#include "replication/servers/frontend/process/settings.h"

#include <henge/node.h>
#include <henge/replica.h>

struct service {
    const struct server_settings *settings;
    struct henge_node *node;
    struct henge_replica *replica; /* NULL without a topology store */
    uint64_t deadline_ns;          /* for catching up; 0 before the first service_watch */
    enum { SERVICE_STARTING, SERVICE_WAITING, SERVICE_SERVING, SERVICE_STOPPING } state;
};

/* Call it in each loop iteration, after the topology has been polled. */
void service_watch(struct service *service, bool is_serving, uint64_t now);
/* Reports that the process has begun to exit. It may be called repeatedly. */
void service_stop(struct service *service);

/* The exit code after a failure with this status. `node` may be NULL. */
int service_failure_code(const struct server_settings *settings, struct henge_node *node,
                         enum henge_status status);

#endif
