/* tests/oracle/data/network.h - an in-memory network whose links can fail in either direction.
 *
 * Datagrams take one tick and can be lost. Streams behave like TCP: they stall unless the link
 * works in both directions, and resume when it does. Single-threaded. */
#ifndef TESTS_ORACLE_DATA_NETWORK_H
#define TESTS_ORACLE_DATA_NETWORK_H

#include "tests/oracle/data/world.h"

enum { NETWORK_FIRST_PORT = 7000 };

struct henge_transport_adapter network_adapter(struct member *member);
/* Whether a request and its response can travel between two members. */
bool network_connects(const struct member *one, const struct member *other);
bool network_has_input(const struct member *member);
/* Retries stalled streams. Call it after a link or a host has changed. */
void network_changed(void);
/* Resets the member's connections, and discards the bytes in flight. */
void network_reset_streams(const struct member *member);

#endif
