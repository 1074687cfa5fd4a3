/* replication/bench/store/cluster.h - the simulated members, their network and their topology
 * store.
 *
 *     cluster.c   the faults of the network, and which member runs when
 *     member.c    one member's process: its start, its polls and its exit
 *
 * Each member is a runtime without threads, a node and a replica. Time advances in ticks of one
 * network latency, and a member runs only in those in which it has input or a deadline. */
#ifndef REPLICATION_BENCH_STORE_CLUSTER_H
#define REPLICATION_BENCH_STORE_CLUSTER_H

#include "base/clock.h"
#include "base/heap.h"
#include "base/random.h"
#include "replication/bench/store/disk.h"
#include "replication/bench/store/options.h"
#include "henge/henge.h"
#include "henge/replica.h"
#include "services/simulation/network.h"
#include "replication/lib/simulation/store.h"

enum member_state {
    MEMBER_RUNNING,
    MEMBER_STOPPING, /* its replica is handing over, and then its node leaves */
    MEMBER_EXITED,   /* its machine rejects connections and datagrams */
    MEMBER_POWERLESS /* its machine is silent */
};

struct member {
    struct cluster *cluster;
    uint32_t index, zone;
    char name[16];
    enum member_state state;
    bool is_retired;  /* it should end up without ranges */
    bool is_ready;    /* an epoch has recorded its current process */
    uint64_t due_ns;  /* when it next runs */
    uint64_t down_ns; /* when its process exited */
    uint64_t restart_ns, leave_ns, maintain_ns;
    uint64_t *shards_ns;
    struct disk *disks;
    struct app_loop *loop;
    struct henge_runtime *runtime; /* NULL while it is down */
    struct henge_node *node;
    struct henge_replica *replica;
    struct henge_reader *reader;
};

struct cluster {
    const struct options *options;
    struct random random;
    uint64_t now_ns, tick_ns;
    struct simnet *network;
    struct simstore store;
    struct memory memory;
    struct heap timers;           /* by member */
    struct henge_runtime *lender; /* of the tables that the members share, or NULL; never started */
    struct member *members;
    uint32_t count, capacity;
    uint32_t observer;     /* the member that wrote the latest epoch */
    uint64_t epochs;       /* written so far */
    uint64_t partition_ns; /* since when the first two zones are partitioned, or TIME_NEVER */
    uint64_t timeout_ns;   /* when the connections over the latest broken links time out */
    uint64_t exits;        /* of processes */
    uint64_t change_id;    /* of the latest requested change that has ended, and how */
    enum henge_status change_status;
    char change_reason[HENGE_REASON_BYTES];
};

#define FOR_EACH_MEMBER(member, cluster)                                                           \
    for (struct member * (member) = (cluster)->members;                                            \
         (member) < (cluster)->members + (cluster)->count; (member)++)

/* It starts without members, and has space for `capacity`, including those that have retired. */
void cluster_init(struct cluster *cluster, const struct options *options, uint32_t capacity);
void cluster_deinit(struct cluster *cluster);
/* Advances the time by one tick, and runs the members that are due. */
void cluster_tick(struct cluster *cluster);
/* Starts a new member with empty disks. */
struct member *cluster_add(struct cluster *cluster, uint32_t zone);
/* Returns a random member of the zone that is serving and has not retired. ZONES: any zone. */
struct member *cluster_pick(struct cluster *cluster, uint32_t zone);
void cluster_set_partition(struct cluster *cluster, bool is_partitioned);
/* Prints a line with the simulated time, if the run is verbose. */
__attribute__((format(printf, 2, 3))) void cluster_log(const struct cluster *cluster,
                                                       const char *format, ...);

/* Makes the member run at that time, or earlier. */
void member_wake(struct member *member, uint64_t at_ns);
/* Call it before using the member's runtime, node or replica. */
void member_enter(const struct member *member);
void member_start(struct member *member);
void member_run(struct member *member);
/* Ends its process abruptly. It restarts after `down_ns`, unless that is TIME_NEVER. */
void member_kill(struct member *member, enum member_state state, uint64_t down_ns);
/* Begins a graceful stop, after which it restarts. */
void member_restart(struct member *member);

static inline bool member_is_serving(const struct member *member) {
    return member->state == MEMBER_RUNNING && !member->disks[0].is_broken;
}

/* Stands in for TCP's timeout. A transport adapter cannot report retransmissions before that. */
#define TCP_TIMEOUT_NS (10 * NS_PER_S)

/* Call it when links have begun to drop all packets. */
static inline void cluster_links_broke(struct cluster *cluster) {
    cluster->timeout_ns = cluster->now_ns + TCP_TIMEOUT_NS;
}

#endif
