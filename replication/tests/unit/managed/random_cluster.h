/* replication/tests/unit/managed/random_cluster.h - a member's view of a random cluster, without a
 * node.
 *
 * A fleet needs many milliseconds to reach a state. This assembles the view directly, so the code
 * that only reads a view can be run on many thousands of states. */
#ifndef REPLICATION_TESTS_UNIT_MANAGED_RANDOM_CLUSTER_H
#define REPLICATION_TESTS_UNIT_MANAGED_RANDOM_CLUSTER_H

#include "replication/lib/topology/member/topology_internal.h"

enum { CLUSTER_MEMBERS_MAX = 8, CLUSTER_VNODES_MAX = 2, CLUSTER_PARTITIONS = 8 };

/* What gossip shows about a member. */
enum process {
    PROCESS_RUNNING,
    PROCESS_DEAD,
    PROCESS_SUSPECT,
    PROCESS_FAILING,    /* it reports HENGE_FAILING */
    PROCESS_RESTARTED,  /* with its recorded disk */
    PROCESS_OTHER_DISK, /* restarted without it */
    PROCESS_SILENT,     /* it has withdrawn its report */
    PROCESS_COUNT
};

/* Sets of members have the bit 1 << roster index. */
struct random_cluster {
    struct henge_topology *topology; /* has entered the view */
    struct henge_view *view;
    struct topology_record *record;
    struct roll_call_result roll_call; /* which every member has answered */
    uint32_t processes[PROCESS_COUNT];
    uint32_t up, down, empty, lost; /* as recorded */
};

/* Draws the members, zones, replicas, placement and change in progress. Only one cluster can exist
 * at a time. */
struct random_cluster *random_cluster_create(struct random *random);
void random_cluster_destroy(struct random_cluster *cluster);
/* Draws each member's recorded state and process. If `is_recorded`, the record has caught up with
 * gossip: every member is either up and running, or marked down and dead. */
void random_cluster_disturb(struct random_cluster *cluster, struct random *random,
                            bool is_recorded);
/* Makes a running member report that another one does not answer, until the next disturbance. */
void random_cluster_fail_link(struct random_cluster *cluster, uint32_t from, uint32_t to);

#endif
