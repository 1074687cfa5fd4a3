/* tools/sim/history/store/store_state.h - what the clients of a history's store (store.h) know. */
#ifndef TOOLS_SIM_HISTORY_STORE_STORE_STATE_H
#define TOOLS_SIM_HISTORY_STORE_STORE_STATE_H

#include "tools/sim/history/cluster/cluster.h"
#include "tools/sim/history/store/application.h"

struct store_counts {
    uint64_t writes, reads;   /* that reached a quorum */
    uint64_t stops, refusals; /* by ok-to-stop */
    uint64_t deletes, collections;
    uint64_t old_disks, refused_disks, cut_deletes; /* boots, and what became of them */
};

struct store {
    struct cluster *cluster;
    uint64_t hashes[STORE_KEYS];
    struct keyspace keys;
    struct random random; /* the clients' and the engines' */
    uint32_t fetch_ms;
    bool has_clients;
    /* It is held to the guarantees of a declared quorum, whether or not its engines declare one. */
    bool is_strict;
    bool may_guess;       /* engines without the option drop tombstones when all seem idle */
    bool awaits_majority; /* an option of the engines that start now */
    bool has_outage;      /* keys may lack a quorum until the next review */
    uint32_t ticks, writes_sent;
    /* The records that a read must return, and those that it must not. */
    uint64_t acknowledged[STORE_KEYS], deleted[STORE_KEYS];
    uint64_t collected[STORE_KEYS]; /* deleted, and their tombstones have been dropped */
    uint64_t revivable[STORE_KEYS]; /* deleted records on an old disk that nothing has to check */
    size_t founded_bytes; /* the most that one member's transfers had saved at the start */
    /* Writes that an eviction has given up, and those of them that a restored disk must deliver. */
    uint64_t given_up[STORE_KEYS], salvaged[STORE_KEYS];
    uint64_t tracked_rings;      /* for copies_track */
    uint64_t pinned_owners;      /* a digest of all keys' owners; 0: they may change */
    uint64_t pinned_fingerprint; /* of the last ring that was found to match it */
    struct store_counts counts;
};

static inline struct store *store_of(const struct cluster *cluster) {
    return cluster->store;
}

#endif
