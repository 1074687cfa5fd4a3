/* bench/cluster/ranks/protocol.h - one benchmark on several hosts, as the ranks of an MPI job.
 *
 * Each rank hosts a contiguous block of slots as in-process nodes. Rank 0 also runs the phases or
 * the scenario, and calls the other ranks, the workers, to reach their nodes. The nodes' own
 * traffic never passes through MPI.
 *
 *     rank 0                                       worker
 *     phases   --> remote_nodes.c --+         +--> in_process.c
 *                                   +-- MPI --+    (through worker.c)
 *     scenario --> remote_sites.c --+         +--> scenario/site.c
 *
 * All ranks run the same build, so structs are sent as they are. A timestamp in a reply is on the
 * worker's monotonic clock. */
#ifndef BENCH_CLUSTER_RANKS_PROTOCOL_H
#define BENCH_CLUSTER_RANKS_PROTOCOL_H

#include "bench/cluster/cluster.h"
#include "bench/cluster/ranks/parcel.h"

enum rank_operation {
    RANK_PING,     /* -> uint64_t, the time */
    RANK_IDENTIFY, /* -> rank_identity */
    RANK_OPEN,     /* rank_setup -> bool */
    RANK_CLOSE,
    RANK_EXIT,
    RANK_NODE,     /* node_request -> node_reply */
    RANK_STATS,    /* slot_range -> a henge_stats for each slot, of size 0 if it is down */
    RANK_EVENTS,   /* -> remote_event[] */
    RANK_RESOURCE, /* resource -> double */
    RANK_OWN_CPU,  /* -> uint64_t, the CPU time of the thread that serves the calls */
    RANK_APPLY,    /* site_command[] */
    RANK_DRAIN     /* -> observation[] */
};

struct rank_identity {
    uint64_t program, machine; /* hashes of the executable and of the kernel's boot ID */
    uint64_t network_namespace;
    char hostname[72];
    int pid;
};

/* What rank 0 decides for all, so that the report's settings hold on every host. */
struct rank_setup {
    struct henge_config config;
    uint64_t scenario; /* plan_hash */
    uint32_t nodes, runtimes, ranks_on_machine;
    bool has_seed_runtime;
};

enum { REQUEST_SEEDS_MAX = 2 };

/* A call of struct kind. */
struct node_request {
    enum {
        NODE_BEGIN,
        NODE_JOIN,
        NODE_LEAVE,
        NODE_END,
        NODE_ANNOTATE,
        NODE_RING_MEMBERS,
        NODE_SUBSCRIBE,
        NODE_UNSUBSCRIBE
    } call;
    uint32_t slot, timeout_ms, mask, seeds_count;
    char seeds[REQUEST_SEEDS_MAX][HENGE_ADDRESS_TEXT_BYTES];
    char value[HENGE_METADATA_BYTES];
};

struct node_reply {
    int64_t result;
    struct henge_address address;
};

struct slot_range {
    uint32_t first, count;
};

struct remote_event {
    uint32_t observer;
    uint64_t at_ns;
    struct henge_event event;
};

/* identity.c */
struct rank_identity rank_identify(void);

/* remote_nodes.c: the calls for the nodes of any rank. The caller completes the struct. */
struct kind remote_nodes_kind(void);

/* worker_nodes.c: answers RANK_NODE from another thread. */
void worker_call_node(struct parcel *request);

/* remote_sites.c: appends this rank's observations, with times on its monotonic clock. */
void site_drain_into(struct parcel *parcel);

#endif
