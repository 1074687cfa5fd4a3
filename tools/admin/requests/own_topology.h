/* own_topology.h - henged's part in a managed topology (henge/topology.h). Main thread only.
 *
 * With topology.store, the daemon is a member that stores no data, and a coordinator unless the
 * setting is "none". Without the setting it only observes, and allocates nothing until the cluster
 * has an epoch or a client asks about it. */
#ifndef TOOLS_ADMIN_REQUESTS_OWN_TOPOLOGY_H
#define TOOLS_ADMIN_REQUESTS_OWN_TOPOLOGY_H

#include <henge/topology.h>
#include <jansson.h>

struct own_topology {
    struct henge_node *node;
    const struct henge_config *config;
    struct henge_topology *topology; /* NULL: not created yet */
    uint64_t due_ms;                 /* of the next own_topology_turn */
    bool has_store;
    /* The change in flight: who asked for it, and the part of the reply that is known already. */
    uint64_t client;
    json_t *reply;
};

/* Checks the topology.* settings by opening the store, without connecting to it. */
enum henge_status own_topology_validate(const struct henge_config *config, char *reason_out,
                                        size_t reason_bytes);
/* The node and the config must outlive `own`. */
enum henge_status own_topology_open(struct own_topology *own, struct henge_node *node,
                                    const struct henge_config *config, char *reason_out,
                                    size_t reason_bytes);
void own_topology_close(struct own_topology *own);

/* Starts observing, unless there is a topology already. Call it outside any section. */
void own_topology_observe(struct own_topology *own);

/* -1: there is no topology. Otherwise own_topology_turn is due when this is readable. */
int own_topology_fd(const struct own_topology *own);
/* Polls the topology. Returns the reply for own->client if its change has ended, otherwise NULL. */
json_t *own_topology_turn(struct own_topology *own, uint64_t now_ms);

/* Answers the request "topology plan" (control/protocol.h). */
json_t *own_topology_plan(struct own_topology *own, const json_t *request);
/* Starts the request "topology change". Returns an error, or NULL if a later own_topology_turn
 * returns the reply. */
json_t *own_topology_change(struct own_topology *own, uint64_t client, const json_t *request);

#endif
