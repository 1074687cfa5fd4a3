/* tools/sim/history/store/store.h - a store with three replicas on all members of a cluster, and
 * its clients, which know the truth: the writes that have been acknowledged.
 *
 * The clients read and write through any process, also one that is partitioned. Unlike the judge
 * (judge/judge.h), they tolerate no stale read and no key without a quorum, however briefly. So a
 * history may cause only one fault at a time, and only in a settled cluster, unless it announces an
 * outage. The clients of a quorum store also delete records, and its engines collect the
 * tombstones. One thread. */
#ifndef TOOLS_SIM_HISTORY_STORE_STORE_H
#define TOOLS_SIM_HISTORY_STORE_STORE_H

#include "tools/sim/history/cluster/daemon.h"
#include "tools/sim/history/store/application.h"

/* How long anything may take before it counts as stuck, in periods. */
enum { STORE_PATIENCE = 600 };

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

/* Call this before any server starts. The store must outlive the cluster's last wait. */
void store_init(struct store *store, struct cluster *cluster);
/* Runs `henge init` there, once its store is open. */
void store_initialize(struct store *store, struct server *server);
/* Starts the cluster, initializes the store, writes every key, and starts the clients. */
void store_found(struct store *store);
/* Whether the values have bits left for the writes of another procedure. */
bool store_has_capacity(const struct store *store);

/* Whether no member on side 0 fetches or waits for another. Some may have ranges to delete. */
bool store_seems_idle(const struct store *store);
/* Waits until the members on side 0 are ACTIVE and complete, and agree on the ring. */
void store_settle(struct store *store);
/* Settles the cluster, unpins the owners, and reads back every key. */
void store_review(struct store *store);
/* Requires that no key changes its owners from now on. The cluster must be settled. */
void store_pin_owners(struct store *store);
void store_unpin_owners(struct store *store);
/* Requires that every key has a quorum at this moment. The clients do so periodically. */
void store_judge_quorums(struct store *store);
/* Gives up the writes and deletes that no running member has, as an eviction does. */
void store_give_up(struct store *store);
/* Starts a stopped member with is_restored, which may bring back the deleted records among
 * `rows`. */
void store_start_restored(struct store *store, struct server *server, const struct row *rows);
/* Call this when an old disk has booted. Unless all members have the option, it may bring back the
 * records whose tombstones have been dropped. */
void store_excuse_old_disk(struct store *store, const struct server *server);
/* In a strict store, waits for the checks of copies.h. Faults may be in effect. */
void store_judge_availability(struct store *store);
/* Waits until the server, which has no place, gets one, and requires that it has its data then. */
void store_await_place(struct store *store, const struct server *server);
/* Whether any other member on side 0 has the server in its current ring. */
bool store_has_place(const struct store *store, const struct server *server);

/* Records a finding, unless the history already has one of that kind. */
__attribute__((format(printf, 3, 4))) void store_report(struct store *store, enum finding kind,
                                                        const char *format, ...);

static inline struct store *store_of(const struct cluster *cluster) {
    return cluster->store;
}

/* Returns NULL if it has no process. */
static inline struct engine *engine_of(const struct server *server) {
    return server->machine.application;
}

static inline bool has_lost_name(const struct server *server) {
    return engine_of(server)->is_silent;
}

#endif
