/* own_topology.h - the operator interface's access to a managed topology (henge/topology.h). The
 * server's thread only.
 *
 * With topology.store, henged is a member that stores no data, and a coordinator unless the setting
 * is "none". An application's topology is borrowed: its own thread polls it, and runs our functions
 * through henge_topology_call. Any other node only observes, and allocates nothing until the
 * cluster has an epoch or a client asks about it. */
#ifndef REPLICATION_ADMIN_TOPOLOGY_OWN_TOPOLOGY_H
#define REPLICATION_ADMIN_TOPOLOGY_OWN_TOPOLOGY_H

#include <henge/topology.h>
#include <jansson.h>

struct own_topology {
    struct henge_node *node;
    struct henge_topology *topology; /* NULL: not created yet */
    uint64_t due_ms;                 /* of the next own_topology_turn */
    bool is_borrowed;
    bool is_stalled;             /* borrowed: the last call has timed out */
    bool is_behind;              /* borrowed: at the last check, this member could not vote yet */
    bool awaits_owners;          /* borrowed: and other owners may have to start before it can */
    uint64_t rest_ms;            /* borrowed: no call before this time */
    struct henge_reader *reader; /* the server's */
    bool has_observer_failed;
    uint32_t replicas; /* 0: not known yet */
    json_t *weights;   /* see own_topology_learn_weights */
    json_t *summary;   /* borrowed: the last one */
    /* The change in flight: who asked for it, and the part of the reply that is known already. */
    uint64_t client;
    json_t *reply;
    uint64_t change_id; /* 0: there is none */
    bool is_init;
};

/* Takes over `topology`, unless it is an application's. It may be NULL. */
void own_topology_init(struct own_topology *own, struct henge_node *node,
                       struct henge_topology *topology, bool is_applications);
void own_topology_close(struct own_topology *own);

/* Starts observing, unless there is a topology already. Call it outside any section. */
void own_topology_observe(struct own_topology *own);

/* -1: there is no topology. Otherwise own_topology_turn is due when this is readable. */
int own_topology_fd(const struct own_topology *own);
/* Polls the topology. Returns the reply for own->client if its change has ended, otherwise NULL. */
json_t *own_topology_turn(struct own_topology *own, uint64_t now_ms);

/* Uses own->topology, on whichever thread may do so. */
typedef json_t *topology_function(struct own_topology *own, uint64_t client, const json_t *request);
/* Returns its result, or an error if it could not be run. Call it outside any section. */
json_t *own_topology_run(struct own_topology *own, topology_function *function, uint64_t client,
                         const json_t *request);

/* The "topology" of the reply to `info`, or NULL if there is none. Outside any section. */
json_t *own_topology_summary(struct own_topology *own, bool is_managed);
/* Returns why the application is not ready, as of the last summary or recheck, or NULL. */
const char *own_topology_problem(const struct own_topology *own);
/* Returns what to do about that problem. */
const char *own_topology_remedy(const struct own_topology *own);
/* Refreshes both without a summary. Outside any section. */
void own_topology_recheck(struct own_topology *own);
/* Sets own->replicas, once the topology has an epoch. Outside any section. */
void own_topology_learn_replicas(struct own_topology *own);
/* Refreshes own->weights, the roster's {name: weight}. Outside any section. */
void own_topology_learn_weights(struct own_topology *own);

/* These two plan, which would stall an application's thread, so call them directly instead of
 * through own_topology_run. Outside any section. */

/* Answers the request "topology plan" (control/protocol.h). */
json_t *own_topology_plan(struct own_topology *own, uint64_t client, const json_t *request);
/* Starts the request "topology change". Returns an error, or NULL if a later own_topology_turn
 * returns the reply. */
json_t *own_topology_change(struct own_topology *own, uint64_t client, const json_t *request);

#endif
