/* shares.h - divides a thread's time for scripts and MULTI blocks among the clients.
 *
 * They hold up their shard, so only a limited amount of them runs in one loop iteration, and the
 * rest is postponed. This is a round robin: each client may use a quantum of time in each round,
 * and a round lasts for as many iterations as it takes to serve every client.
 *
 * A client may be connected to any member, and is known here only by a small tag. Clients that have
 * the same tag share a quantum. Each thread has its own state. */
#ifndef REPLICATION_SERVERS_FRONTEND_SCRIPTING_SHARES_H
#define REPLICATION_SERVERS_FRONTEND_SCRIPTING_SHARES_H

#include <stdint.h>

void shares_begin_iteration(void);
bool shares_admit(uint8_t tag); /* false: the client has to wait for a later iteration */
void shares_charge(uint8_t tag, uint64_t ns);
#endif
