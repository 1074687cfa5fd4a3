/* bench/cluster/engine/engine.h - runs the user's servers and their client during a scenario.
 *
 *     engine.c       the order of things, and the client
 *     servers.c      starts, kills, pauses and wipes the servers
 *     environment.c  their settings
 *     workspace.c    their directories and logs
 *     keeper.c       makes sure that no process outlives the benchmark
 *
 * Main thread only. The functions do nothing without --engine, and errors fail the run. */
#ifndef BENCH_CLUSTER_ENGINE_ENGINE_H
#define BENCH_CLUSTER_ENGINE_ENGINE_H

#include <jansson.h>

/* Starts the servers, once the benchmark's nodes have formed their cluster. */
bool engine_open(void);
/* Starts --client, if there is one. */
void engine_start_client(void);
/* Fails the run if a server has exited by itself, or the client has failed. */
void engine_check(void);
/* Waits for the client, kills the servers, and adds both to the report, unless that is NULL. */
void engine_close(json_t *report);

#endif
