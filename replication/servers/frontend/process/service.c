/* service.c - see service.h. */
#include "replication/servers/frontend/process/service.h"

#include "replication/admin/topology/standing.h"
#include "replication/servers/frontend/support/log.h"
#include "tools/daemon/notify.h"

#include <henge/stats.h>

/* Catching up needs other members, which may in turn wait for this unit to start, as after a power
 * failure. A service manager must not time out and stop the member then. */
#define CATCH_UP_NS UINT64_C(60000000000)

static bool is_behind(const struct service *service) {
    return service->replica != NULL && member_is_behind(henge_replica_topology(service->replica),
                                                        henge_node_name(service->node));
}

void service_watch(struct service *service, bool is_serving, uint64_t now) {
    if (service->state == SERVICE_STARTING) {
        if (service->deadline_ns == 0) {
            service->deadline_ns = now + CATCH_UP_NS;
            supervisor_status("catching up");
        }
        if (now >= service->deadline_ns || !is_behind(service)) {
            service->state = SERVICE_WAITING;
            supervisor_ready(service->settings->ready_fd,
                             "waiting for other members or the topology store");
        }
    }
    if (service->state == SERVICE_WAITING && is_serving && !is_behind(service)) {
        service->state = SERVICE_SERVING;
        server_log(HENGE_LOG_INFO, "up: %s is serving clients", henge_node_name(service->node));
        supervisor_status("serving clients");
    }
}

void service_stop(struct service *service) {
    if (service->state != SERVICE_STOPPING) {
        service->state = SERVICE_STOPPING;
        supervisor_stopping();
    }
}

int service_failure_code(const struct server_settings *settings, struct henge_node *node,
                         enum henge_status status) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    const bool has_lost_name =
        node != NULL && henge_stats_get(node, &stats) == HENGE_OK && stats.has_name_conflict != 0;
    return has_lost_name || status == HENGE_CONFLICT ? (int)settings->exit_code_on_conflict : 1;
}
