/* shares.h - divides a thread's time for scripts and MULTI blocks among the clients.
 *
 * They hold up their shard, so only a limited amount of them runs in one loop iteration, and the
 * rest is postponed. This is a round robin: each client may use a quantum of time in each round,
 * and a round lasts for as many iterations as it takes to serve every client.
 *
 * Consecutive blocks on one key are replicated as a batch, and one that is postponed has to wait
 * for the round trips of those before it. So a batch may run for as long as a single script may.
 *
 * A client may be connected to any member, and is known here only by a small tag. Clients that have
 * the same tag share a quantum. Each thread has its own state. */
#ifndef SERVERS_FRONTEND_SCRIPTING_SHARES_H
#define SERVERS_FRONTEND_SCRIPTING_SHARES_H

#include <stdbool.h>
#include <stdint.h>

enum { SHARES_NO_KEY = 0 }; /* in place of a hash */

void shares_begin_iteration(void);
bool shares_admit(uint8_t tag, uint64_t key_hash); /* false: wait for a later iteration */
void shares_charge(uint8_t tag, uint64_t key_hash, uint64_t ns);
#endif
