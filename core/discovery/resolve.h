/* core/discovery/resolve.h - resolves a seed without blocking the caller.
 *
 * A resolver can hang for many seconds and cannot be interrupted. Each lookup therefore runs in a
 * dedicated thread with separately allocated memory, and the caller can stop waiting at any time.
 * If the answer arrives late, even after the runtime has been destroyed, the thread frees the
 * memory. With `threads = 0`, no thread may be started, so the caller blocks in the resolver. */
#ifndef CORE_DISCOVERY_RESOLVE_H
#define CORE_DISCOVERY_RESOLVE_H

#include "core/discovery/seed_query.h"
#include "henge/address.h"
#include "henge/config.h"
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

/* Further addresses of a name are ignored. */
enum { LOOKUP_ADDRESSES_MAX = 256 };

struct lookup {
    char endpoint[HENGE_ENDPOINT_BYTES];
    uint64_t started_ns;
    _Atomic uint32_t references;
    _Atomic uint32_t is_done; /* publishes the fields below */
    uint64_t done_ns;
    uint64_t resolved_ns; /* older than done_ns if the addresses were reused */
    struct seed_query query;
    uint32_t count; /* 0: the name does not currently resolve */
    struct henge_address addresses[LOOKUP_ADDRESSES_MAX];
};

/* Starts resolving `endpoint`, and returns one reference. Returns NULL if out of memory or threads.
 * Without `in_thread`, the lookup runs on the calling thread and is complete on return. `previous`
 * is NULL or a finished lookup of the same SRV seed, whose addresses are reused if the records have
 * not changed. `attempt` and `family` are as in struct seed_query. */
struct lookup *lookup_start(const char *endpoint, const struct lookup *previous, uint32_t attempt,
                            uint8_t family, bool in_thread);
bool lookup_is_done(const struct lookup *lookup);
/* Waits for the answer, at most timeout_ns. */
bool lookup_await(struct lookup *lookup, uint64_t timeout_ns);
struct lookup *lookup_retain(struct lookup *lookup);
void lookup_release(struct lookup *lookup);

#endif
