/* tests/oracle/data/network.h - the simulated network, with the faults in struct world.
 *
 * Datagrams take one tick. Streams deliver immediately, unless they are slow or rate-limited. */
#ifndef TESTS_ORACLE_DATA_NETWORK_H
#define TESTS_ORACLE_DATA_NETWORK_H

#include "tests/oracle/data/world.h"

/* Brings the fleet to henge's time. */
void network_tick(void);
/* Whether a request and its response can travel between two members. */
bool network_connects(const struct member *one, const struct member *other);
/* Retries stalled streams. Call it after a link or a host has changed. */
void network_changed(void);
/* Resets the member's connections, and discards the bytes in flight. */
void network_reset_streams(const struct member *member);

#endif
