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
#include "tools/sim/history/store/store_state.h"

/* How long anything may take before it counts as stuck, in periods. */
enum { STORE_PATIENCE = 600 };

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

/* Returns NULL if it has no process. */
static inline struct engine *engine_of(const struct server *server) {
    return server->machine.application;
}

static inline bool has_lost_name(const struct server *server) {
    return engine_of(server)->is_silent;
}

#endif
