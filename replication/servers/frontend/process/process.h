/* process.h - the life of a server process: its settings, workers, signals and shutdown.
 *
 * There is one worker thread for each shard. Worker 0 is the main thread, and alone handles the
 * signals, the topology and the state of the process.
 *
 * SIGTERM hands the keys off to other members and then leaves. SIGINT hands over only the
 * primaries, for a restart, as SIGTERM does with `sigterm = stop`. A second signal leaves
 * immediately. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_PROCESS_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_PROCESS_H

#include "replication/servers/frontend/process/backend.h"

/* Returns the exit code. Other threads may still be running, and no memory has been freed. Exits
 * instead if the arguments do not ask for a start. Call it once. */
int process_run(const struct backend *backend, void *self, int argc, char **argv);

#endif
