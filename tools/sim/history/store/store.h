/* tools/sim/history/store/store.h - a store with three replicas on all members of a cluster, and
 * its clients, which know the truth: the writes that have been acknowledged.
 *
 * The clients read and write through any process, also one that is partitioned. Unlike the judge
 * (judge/judge.h), they tolerate no stale read and no key without a quorum, however briefly. So a
 * history may cause only one fault at a time, and only in a settled cluster. One thread. */
#ifndef TOOLS_SIM_HISTORY_STORE_STORE_H
#define TOOLS_SIM_HISTORY_STORE_STORE_H

#include "tools/sim/history/cluster/cluster.h"
#include "tools/sim/history/store/engine.h"

/* How long anything may take before it counts as stuck, in periods. */
enum { STORE_PATIENCE = 600 };

struct store_counts {
    uint64_t writes, reads;   /* that reached a quorum */
    uint64_t stops, refusals; /* by ok-to-stop */
};

struct store {
    struct cluster *cluster;
    struct random random; /* the clients' and the engines' */
    uint32_t fetch_ms;
    bool has_clients;
    uint32_t ticks, writes_sent;
    uint64_t acknowledged[STORE_KEYS];
    uint64_t pinned_owners;      /* a digest of all keys' owners; 0: they may change */
    uint64_t pinned_fingerprint; /* of the last ring that was found to match it */
    struct store_counts counts;
};

/* Call this before any server starts. The store must outlive the cluster's last wait. */
void store_init(struct store *store, struct cluster *cluster);
/* Starts the cluster, writes every key, and starts the clients. */
void store_found(struct store *store);
/* Whether the values have bits left for the writes of another procedure. */
bool store_has_capacity(const struct store *store);

/* Waits until the members on side 0 are ACTIVE and complete, and agree on the ring. */
void store_settle(struct store *store);
/* Settles the cluster, unpins the owners, and reads back every key. */
void store_review(struct store *store);
/* Requires that no key changes its owners from now on. The cluster must be settled. */
void store_pin_owners(struct store *store);
void store_unpin_owners(struct store *store);
/* Requires that every key has a quorum at this moment. The clients do so periodically. */
void store_judge_quorums(struct store *store);
/* Waits until the server, which has no place, gets one, and requires that it has its data then. */
void store_await_place(struct store *store, const struct server *server);
/* Whether any other member on side 0 has the server in its current ring. */
bool store_has_place(const struct store *store, const struct server *server);

/* Records a finding, unless the history already has one of that kind. */
__attribute__((format(printf, 3, 4))) void store_report(struct store *store, enum finding kind,
                                                        const char *format, ...);

static inline struct store *store_of(const struct cluster *cluster) {
    return cluster->fleet.application.context;
}

/* Returns NULL if it has no process. */
static inline struct engine *engine_of(const struct server *server) {
    return server->machine.application;
}

#endif
