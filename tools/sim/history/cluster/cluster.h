/* tools/sim/history/cluster/cluster.h - the cluster of one history, and the truth about it: what
 * the operator has done with each server. The actions write this record, and the judge compares the
 * nodes with it.
 *
 * Times are in probe periods, and the nodes' timers are set in proportion. A long period thus
 * makes a history of days affordable. One thread. */
#ifndef TOOLS_SIM_HISTORY_CLUSTER_CLUSTER_H
#define TOOLS_SIM_HISTORY_CLUSTER_CLUSTER_H

#include "base/random.h"
#include "tools/sim/history/cluster/declarers.h"
#include "tools/sim/history/cluster/findings.h"
#include "tools/sim/fleet/directories.h"
#include "tools/sim/fleet/fleet.h"

enum { CLUSTER_MEMBERS_MAX = 30, CLUSTER_SERVERS_MAX = 2048 };
enum { CLUSTER_HOSTS_MAX = 4096, CLUSTER_PROCESSES_MAX = 128 };

/* The nodes' timers, in periods. */
enum {
    TOLERANCE_PERIODS = 5, /* with the storage policy, like the next one */
    REMOVAL_DELAY_PERIODS = 100,
    DEAD_SHOWN_PERIODS = 60,
    DEAD_WARNING_PERIODS = 60,
    FORGET_PERIODS = 200
};

enum role { ROLE_PLAIN, ROLE_DB, ROLE_WEB, ROLE_ROUTER, ROLES };

enum fate {
    FATE_MEMBER,   /* it runs, or is only being restarted */
    FATE_AWAY,     /* it has crashed, and may return with its disk */
    FATE_LOST,     /* it will not return, and the cluster may need an eviction to forget it */
    FATE_REPLACED, /* it will not return, and the cluster must get over that by itself */
    FATE_DEPARTED, /* it has left, or the cluster has got over it: it must never count again */
    FATE_FOREIGN   /* it belongs to another cluster */
};

struct server {
    struct machine machine;
    /* The other settings of its next process. */
    const char *label, *role_name, *zone;
    uint32_t weight;
    uint32_t vnodes;            /* 0: the cluster's */
    const char *wrong_data_dir; /* what its node is given instead, or NULL */
    /* For daemon.c. */
    uint64_t maintain_ns, owners_digest, polls;

    enum role role;
    enum fate fate;
    bool has_backup;
    bool may_lack_vote;  /* it has joined since the last majority that is known for certain */
    bool may_be_dropped; /* it is dead, and needs no further substitute to stop counting */
    bool
        was_refilled; /* with a store: it was removed and its ranges refilled, without an eviction */
    uint64_t disk_ns, stopped_ns; /* since when it has had its data, and when it last stopped */
    bool is_witness; /* with a store: it has had its data since the cluster was last settled */
    /* With a store, as bits: the keys that it owns for the majority, and those of which its disk
     * has had a complete copy, and has been an owner ever since. */
    uint64_t owned_keys, kept_keys;
};

struct cluster_shape {
    uint32_t members[ROLES]; /* at the start */
    uint32_t zones;          /* 0 or 3 */
    uint32_t seeds;
    uint32_t period_ms;
    bool is_storage;
    bool has_data_dirs;
    bool forgets_dead;        /* ring.forget_dead_ms */
    bool has_store;           /* the members store data: see store/store.h */
    enum declarers declarers; /* a quorum store also deletes keys, and suffers outages */
};

struct cluster {
    struct fleet fleet;
    struct cluster_shape shape;
    struct store *store;                              /* NULL without one, like the next field */
    void (*start_application)(struct server *server); /* before its node joins */
    struct random random;                             /* the operator's */
    FILE *story, *log; /* receive what happens, and the nodes' logs; may be NULL */
    char root[DIRECTORY_ROOT_BYTES];
    struct server *servers[CLUSTER_SERVERS_MAX]; /* all that there have been, oldest first */
    uint32_t servers_count, hosts_count;
    uint32_t substitutes[ROLES]; /* at most so many dead owners may still be replaced */
    struct findings findings;
};

struct servers {
    uint32_t count;
    struct server *all[CLUSTER_PROCESSES_MAX];
};

/* The settings that all nodes of such a cluster share. */
void cluster_configure(const struct cluster_shape *shape, struct henge_config *config);
/* It has no servers yet. `story` and `log` may be NULL. */
struct cluster *cluster_create(const struct cluster_shape *shape, const struct henge_config *config,
                               uint64_t seed, FILE *story, FILE *log);
void cluster_destroy(struct cluster *cluster);
/* Returns a machine with a new name and address, which is off. */
struct server *cluster_add(struct cluster *cluster, enum role role, const char *zone);
/* Gives a server without a process an address that has never been used. */
void cluster_connect(struct cluster *cluster, struct server *server);

void cluster_wait(struct cluster *cluster, uint32_t periods);
void cluster_wait_ms(struct cluster *cluster, uint64_t ms);
__attribute__((format(printf, 2, 3))) void cluster_note(const struct cluster *cluster,
                                                        const char *format, ...);

/* The members that run on this side, oldest first. Side 0 is the operator's. */
struct servers cluster_side(const struct cluster *cluster, uint32_t side);
uint32_t cluster_count(const struct cluster *cluster, enum fate fate);
/* Whether another machine has, or has had, the same name. */
bool cluster_has_namesake(const struct cluster *cluster, const struct server *server);
/* Whether side 0 has a majority for certain, even after `leaving` of its owners have left and
 * `dying` more have died. */
bool cluster_keeps_majority(const struct cluster *cluster, uint32_t leaving, uint32_t dying);

static inline struct server *server_on(struct machine *machine) {
    return (struct server *)machine;
}

static inline struct cluster *cluster_on(struct fleet *fleet) {
    return (struct cluster *)fleet;
}

static inline bool server_is_owner(const struct server *server) {
    return server->role != ROLE_ROUTER;
}

static inline void server_lose_data(struct server *server) {
    server->kept_keys = 0;
    server->is_witness = false;
    server->disk_ns = server->machine.fleet->now_ns;
}

static inline bool server_is_dead(const struct server *server) {
    return server->fate == FATE_AWAY || server->fate == FATE_LOST || server->fate == FATE_REPLACED;
}

#endif
