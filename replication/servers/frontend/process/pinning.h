/* pinning.h - the setting `pin`. Only for the main thread.
 *
 * Worker i gets the i-th CPU on which the process may run. The other threads are not pinned. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_PINNING_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_PINNING_H

#include "replication/admin/replica_server/cpus.h"
#include "replication/servers/frontend/process/settings.h"

struct pinning {
    struct cpus cpus;
    bool is_enabled;
};

bool pinning_configure(struct pinning *pinning, const struct server_settings *settings,
                       char *reason);
/* Call it once all threads have started, because a new one inherits the CPUs of its creator. */
void pinning_apply(const struct pinning *pinning, uint32_t index, pthread_t thread);

#endif
