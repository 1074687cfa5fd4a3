/* bench/cluster/engine/servers.h - the hosts of a scenario that run the command of --engine.
 *
 * They are the last hosts, from own_nodes() on. Each has a loopback address and a directory, and
 * keeps them across restarts. Main thread only. Errors fail the run. */
#ifndef BENCH_CLUSTER_ENGINE_SERVERS_H
#define BENCH_CLUSTER_ENGINE_SERVERS_H

#include <jansson.h>
#include <stdint.h>

enum { SERVERS_MAX = 250 }; /* they share a /24 */

/* Starts all servers as a new store, and waits until they are in every node's ring. */
bool servers_open(void);
/* Kills them, and returns a new array with what each has been through. */
json_t *servers_close(void);
/* Fails the run if a server has exited by itself. */
void servers_check(void);

/* False for any other host. */
bool server_is_running(uint32_t host);
/* Starts a server that is not running. `through` is a host to join, or negative. */
bool server_start(uint32_t host, int64_t through);
/* Returns false if it was not running. */
bool server_kill(uint32_t host);
/* Erases the directory of a server that is not running. */
void server_wipe(uint32_t host);
/* Stops or continues the server's processes, unless they are in that state already. */
void server_set_paused(uint32_t host, bool is_paused);

/* Returns `text`, with the server's IP address. */
const char *server_ip(uint32_t host, char text[sizeof("255.255.255.255")]);

#endif
