/* henge/maintenance.h - checks whether members can be stopped together.
 *
 * Use it before a rolling restart or zone maintenance. `henge topology ok-to-stop` is the same
 * check for scripts. Call henge_topology_check_stop under a managed topology, and
 * henge_stop_check_run in gossip mode.
 *
 * Gossip takes a while to notice a failure, so the check does not rely on this node's view alone.
 * It first asks every member which epoch it holds, and counts only those that answer. That takes a
 * round trip, or about a second if a member is silent, so the call has to be repeated:
 *
 *     uint64_t ticket = 0;
 *     while (henge_topology_check_stop(topology, &query, &ticket, &report, NULL, 0) ==
 *            HENGE_BUSY) {
 *         ... return to the event loop, which polls the topology ...
 *     }
 *
 * The result reserves nothing. Two operators who check different members at the same time can both
 * be told that it is safe. */
#ifndef HENGE_MAINTENANCE_H
#define HENGE_MAINTENANCE_H

#include <henge/topology.h>

#ifdef __cplusplus
extern "C" {
#endif

/* If several reasons apply, the first one in this order is reported. */
enum henge_stop_result {
    HENGE_STOP_STALE_VIEW = 0, /* this node's view may be outdated, or a member is too old */
    HENGE_STOP_NO_QUORUM,      /* some keys would lack a majority of healthy owners */
    HENGE_STOP_STORE_UNUSABLE, /* no coordinator can record a failover now */
    HENGE_STOP_NO_COORDINATOR, /* all coordinators that are known to work would stop */
    HENGE_STOP_NO_MAJORITY,    /* too few owners would remain to confirm a failover */
    /* A member that keeps running has a gray failure. It is set aside only while enough others are
     * healthy, so stopping them could make it a primary again. */
    HENGE_STOP_GRAY_FAILURE,
    HENGE_STOP_SAFE
};

/* A member that would stop, or an owner that does not count toward a quorum, or both. */
struct henge_stop_member {
    size_t size_bytes;
    const char *name, *zone;
    const char *problem; /* such as "catching up"; NULL if it is healthy */
    bool is_stopping;
};

/* The hashes in (after, until] would have no quorum. after == until is all of them. */
struct henge_stop_range {
    size_t size_bytes;
    uint64_t after, until;
    enum henge_ring_which ring; /* whose owners these are; a change needs a quorum in both */
    uint32_t owners_count;
    const char *owners[HENGE_ROUTE_OWNERS_MAX];
};

struct henge_stop_query {
    size_t size_bytes;
    const char *const *members;
    size_t members_count;
    const char *const *zones; /* all members that are recorded in, or advertise, one of these */
    size_t zones_count;
    /* 0: check all of those members together. Otherwise they are candidates, of which the call
     * chooses at most this many that can stop together; without any, all owners are candidates. The
     * choice is greedy, starting with the zone that has the most. If no candidate can stop, the
     * report describes the first one. */
    uint32_t batch_max;
    /* These may be NULL, and must not use the topology. Their arguments last for the callback. */
    void (*on_member)(void *context, const struct henge_stop_member *member);
    void (*on_range)(void *context, const struct henge_stop_range *range);
    void *context;
    /* Considers only the ranges of the members that would stop, and the owners of those ranges. Set
     * it in a large cluster, where some unrelated member is always impaired. */
    bool is_local;
};

struct henge_stop_report {
    size_t size_bytes;
    uint64_t epoch;
    enum henge_stop_result result;
    uint32_t stopping; /* members */
    uint64_t ranges;   /* that would have no quorum */
    /* Fractions of all keys: those that would have no quorum, the part of them that lacks a healthy
     * one already, and those whose primary would stop. */
    double without_quorum, already_without_quorum, failing_over;
    /* In gossip mode: a majority has answered this check, counting the members that would stop.
     * Unlike henge_node_has_majority, it is false from the moment that a partition begins. */
    bool reaches_majority;
};

/* Checks whether every key would keep a quorum and could fail over if the members stopped now. An
 * owner counts only if it is up, has caught up, has not fallen behind (lag_seconds), is not
 * suspected, has no gray failure, and has just answered. Set *ticket to 0 for the first call, and
 * pass it back unchanged. After HENGE_OK, `reason_out`, which may be NULL, explains any result
 * other than HENGE_STOP_SAFE. It needs no store, and changes nothing. O(members + virtual nodes).
 *
 *   HENGE_BUSY         The members are being asked. Poll the topology, and call it again.
 *   HENGE_NOT_FOUND    A member or a zone is unknown.
 *   HENGE_INVALID      The query is malformed or names nothing.
 *   HENGE_UNSUPPORTED  The cluster is in gossip mode: see henge_stop_check_create.
 *
 * May also return HENGE_STOPPED or HENGE_NO_MEMORY. [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_check_stop(struct henge_topology *topology, const struct henge_stop_query *query,
                          uint64_t *ticket, struct henge_stop_report *report_out, char *reason_out,
                          size_t reason_bytes);

/* --- Gossip mode --- */

struct henge_stop_check; /* opaque; for one application thread at a time */

/* Starts asking every live member whether it is running. The check uses one reader.
 *
 *   HENGE_BUSY         This node is already asking its members. Try again shortly.
 *   HENGE_UNSUPPORTED  The cluster has a managed topology: see henge_topology_check_stop.
 *
 * May also return HENGE_FULL, HENGE_STOPPED or HENGE_NO_MEMORY. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_stop_check_create(struct henge_node *node, struct henge_stop_check **check_out);

/* Checks whether the cluster, and each role in ring.roles, would keep its majority if the members
 * stopped now, and whether every key would keep a majority of its owners in both the current and
 * the next ring. An owner counts only if it has answered, is serving and, on a ring with transfers
 * (henge/transfers.h), advertises that it has all of its ranges. Without transfers, a key is taken
 * to have topology.replicas owners.
 *
 * In the report, `epoch` and `failing_over` are 0, and the fractions are those of the worst ring.
 *
 *   HENGE_BUSY   Call it again shortly. A check lasts as long as gossip needs to reach this node,
 *                and about a second more if a member is silent.
 *   HENGE_STALE  The members' answers are more than two seconds old. Create another check.
 *
 * The other arguments and results are those of henge_topology_check_stop. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_stop_check_run(struct henge_stop_check *check, const struct henge_stop_query *query,
                     struct henge_stop_report *report_out, char *reason_out, size_t reason_bytes);

/* Frees the check, which may be NULL. Call it before henge_node_destroy. [may block] */
HENGE_PUBLIC void henge_stop_check_destroy(struct henge_stop_check *check);

#ifdef __cplusplus
}
#endif
#endif
