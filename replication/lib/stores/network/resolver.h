/* replication/lib/stores/network/resolver.h - resolves the host name of one endpoint in the
 * background.
 *
 * libcurl's resolver cannot be abandoned: when a request times out, libcurl waits for getaddrinfo
 * (curl issue 8515), so one slow name would delay all other endpoints. Here a name has at most one
 * lookup in flight, on a detached thread, and keeps its addresses while the name server is down.
 * Worker thread only. */
#ifndef REPLICATION_LIB_STORES_NETWORK_RESOLVER_H
#define REPLICATION_LIB_STORES_NETWORK_RESOLVER_H

#include "replication/lib/stores/store_worker.h"

enum { RESOLVER_ADDRESSES_BYTES = 512 };

/* A zeroed struct represents a name that has not been looked up yet. */
struct resolver {
    struct name_lookup *lookup; /* in flight, or NULL */
    uint64_t refresh_ms;        /* when the addresses become outdated; 0 forces a lookup */
    char addresses[RESOLVER_ADDRESSES_BYTES]; /* separated by commas; empty if none are known */
};

/* Resolves HOST:PORT into `addresses`. Returns NULL on success, or else the reason for the failure.
 * It waits, until limit_ms at most, only if no addresses are known yet. They stay empty for a host
 * that needs no lookup. */
const char *resolver_run(struct resolver *resolver, const char *endpoint,
                         const struct backend_call *call, uint64_t limit_ms);

/* Does not wait for a lookup in flight. */
void resolver_close(struct resolver *resolver);

#endif
