/* replication/lib/simulation/store.h - an in-memory topology store that fails like a real one.
 *
 * It is a compare-and-swap register. Its owner decides the fate of each request: when it takes
 * effect, when the reply arrives, and whether that is an error. So a swap that times out may have
 * been applied, may be lost, or may be applied later, even after its client has exited.
 *
 * A zeroed store is empty and answers immediately. It keeps every record, so that it can be rolled
 * back. It belongs to one thread, and aborts if out of memory. */
#ifndef REPLICATION_LIB_SIMULATION_STORE_H
#define REPLICATION_LIB_SIMULATION_STORE_H

#include "henge/topology_store.h"

/* The delays count from the request. */
struct simstore_fate {
    enum henge_status error; /* replaces the result, unless it is HENGE_OK */
    uint64_t effect_ns;      /* of a swap. TIME_NEVER: it is lost. Later than a reply: an error */
    uint64_t reply_ns;
    bool repeats_record; /* a read returns it even if the client has that revision */
};

/* Swaps are numbered from 1, and the number is the record's revision. 0 is an empty store. */
struct simstore_swap {
    uint32_t client;
    uint32_t base;   /* the revision that it replaces */
    uint64_t due_ns; /* TIME_NEVER: it has arrived, or is lost */
    bool is_applied;
    uint8_t *record;
    size_t record_bytes;
};

struct simstore {
    void *context; /* for the callbacks, which are optional */
    struct simstore_fate (*fate)(void *context, uint32_t client,
                                 const struct henge_store_request *request);
    void (*on_arrival)(void *context, uint32_t swap); /* whether or not it was applied */

    /* Read-only. */
    uint32_t revision;
    uint32_t swaps_count, swaps_ended; /* the first `swaps_ended` are no longer in flight */
    uint32_t clients_count;
    uint64_t now_ns;
    struct simstore_swap *swaps;
    struct simstore_client **clients;
};

/* The result of a request that never reaches the store. */
struct simstore_fate simstore_rejection(enum henge_status error);

/* Clients are small numbers. Connecting again abandons the client's request, as a restart does. */
struct henge_topology_store simstore_connect(struct simstore *store, uint32_t client);
/* Applies the swaps that are due. */
void simstore_set_time(struct simstore *store, uint64_t now_ns);
/* The client's request, if it has one in flight, will time out. */
void simstore_lose_reply(struct simstore *store, uint32_t client);

/* Swap 0 has no record. */
struct simstore_swap simstore_swap_at(const struct simstore *store, uint32_t swap);
/* Replaces the record behind the clients' backs. It keeps its revision if it has one, as it can
 * when a backup is restored. No client may be using the old record. */
void simstore_overwrite(struct simstore *store, const void *record, size_t record_bytes);
/* Restores an earlier revision, or wipes the store (0). Requests in flight are lost. */
void simstore_roll_back(struct simstore *store, uint32_t revision);
/* Leaves the store empty, with its callbacks and time. Its clients must not be used again. */
void simstore_clear(struct simstore *store);

#endif
