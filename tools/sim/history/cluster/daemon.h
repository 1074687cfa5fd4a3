/* tools/sim/history/cluster/daemon.h - the process on each server of a history. Like henged, it
 * maintains its node, and loads and saves the lists of members. */
#ifndef TOOLS_SIM_HISTORY_CLUSTER_DAEMON_H
#define TOOLS_SIM_HISTORY_CLUSTER_DAEMON_H

#include "tools/sim/history/cluster/cluster.h"

void daemon_start(struct server *server);
/* Ends the process without a leave. `state` is MACHINE_IDLE or MACHINE_OFF. */
void daemon_stop(struct server *server, enum machine_state state);
/* A running node reloads them, as if a name in DNS had changed. */
void daemon_set_seeds(struct server *server, const struct machine_seeds *seeds);
/* Brings the files in the data directory of a running node up to date. */
void daemon_save(struct server *server);
/* For struct fleet_options. It also asserts the node's invariants. */
uint64_t daemon_poll(struct machine *machine);

#endif
