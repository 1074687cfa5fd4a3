/* core/discovery/resolve.c - see resolve.h. */
#include "core/discovery/resolve.h"
#include "base/clock.h"
#include "base/detached.h"
#include "core/discovery/seed_source.h"
#include "core/threads/waker.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct lookup *lookup_retain(struct lookup *lookup) {
    atomic_fetch_add_explicit(&lookup->references, 1, memory_order_relaxed);
    return lookup;
}

/* Release and acquire: the last owner frees the memory after all others are done with it. */
void lookup_release(struct lookup *lookup) {
    if (atomic_fetch_sub_explicit(&lookup->references, 1, memory_order_acq_rel) == 1) {
        free(lookup);
    }
}

static int last_byte(const struct henge_address *address) {
    return address->bytes[address->family == 4 ? 3 : 15];
}

/* Comparing the last bytes first mixes the families, so that an attempt gets some of each. */
static int compare_addresses(const void *left, const void *right) {
    const int order = last_byte(left) - last_byte(right);
    return order != 0 ? order : memcmp(left, right, sizeof(struct henge_address));
}

/* The addresses are sorted, because name servers shuffle them. A caller that contacts a few per
 * attempt then eventually covers all of them. */
static void answer(struct lookup *lookup) {
    const size_t count =
        resolve_seed(lookup->endpoint, lookup->addresses, LOOKUP_ADDRESSES_MAX, &lookup->query);
    lookup->done_ns = clock_monotonic_ns();
    if (!seed_query_is_unchanged(&lookup->query)) {
        lookup->count = (uint32_t)count;
        lookup->resolved_ns = lookup->done_ns;
        qsort(lookup->addresses, count, sizeof(lookup->addresses[0]), compare_addresses);
    }
    /* Release: pairs with lookup_is_done, after which the answer is read. */
    atomic_store_explicit(&lookup->is_done, 1, memory_order_release);
    futex_wake_all(&lookup->is_done);
}

static void *lookup_main(void *argument) {
    struct lookup *lookup = argument;
    answer(lookup);
    lookup_release(lookup);
    return NULL;
}

/* Plain malloc: the application's allocator may be gone by the time the answer arrives. */
struct lookup *lookup_start(const char *endpoint, const struct lookup *previous, uint32_t attempt,
                            uint8_t family, bool in_thread) {
    struct lookup *lookup = calloc(1, sizeof(*lookup));
    if (lookup == NULL) {
        return NULL;
    }
    snprintf(lookup->endpoint, sizeof(lookup->endpoint), "%s", endpoint);
    lookup->started_ns = clock_monotonic_ns();
    lookup->query.attempt = attempt;
    lookup->query.family = family;
    if (previous != NULL) {
        lookup->query.known_digest = previous->query.digest;
        lookup->resolved_ns = previous->resolved_ns;
        lookup->count = previous->count;
        memcpy(lookup->addresses, previous->addresses,
               previous->count * sizeof(*lookup->addresses));
    }
    atomic_init(&lookup->references, in_thread ? 2 : 1); /* the thread's and the caller's */
    if (!in_thread) {
        answer(lookup);
    } else if (!detached_start(NULL, lookup_main, lookup)) {
        free(lookup);
        return NULL;
    }
    return lookup;
}

/* Acquire: pairs with the release in answer. Without it the answer could be read before it is
 * written. */
bool lookup_is_done(const struct lookup *lookup) {
    return atomic_load_explicit((_Atomic uint32_t *)(uintptr_t)&lookup->is_done,
                                memory_order_acquire) != 0;
}

bool lookup_await(struct lookup *lookup, uint64_t timeout_ns) {
    if (!lookup_is_done(lookup) && timeout_ns > 0) {
        futex_wait(&lookup->is_done, 0, timeout_ns);
    }
    return lookup_is_done(lookup);
}
