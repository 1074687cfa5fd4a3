/* core/discovery/seed_source.h - resolves a `join` seed to addresses (henge/config.h lists the
 * forms). All calls block, in the resolver or until a command has exited. resolve.h is the
 * non-blocking interface. */
#ifndef CORE_DISCOVERY_SEED_SOURCE_H
#define CORE_DISCOVERY_SEED_SOURCE_H

#include "core/discovery/seed_query.h"
#include "henge/address.h"
#include <stddef.h>

/* Writes up to `capacity` addresses of the members that the seed currently names, and returns their
 * number. Any errors are described in the query. */
size_t resolve_seed(const char *seed, struct henge_address *addresses_out, size_t capacity,
                    struct seed_query *query);

/* Finds the problems that are detectable without querying DNS or running a command. */
void seed_source_check(const char *seed, struct seed_query *query);

#endif
