/* backend.h - what a server supplies to process_run: its member and its storage engine.
 *
 * Each function gets the `self` that was passed to process_run. All but `poll` run on the main
 * thread, which is also worker 0. `reason` has HENGE_REASON_BYTES. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_BACKEND_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_BACKEND_H

#include "replication/servers/frontend/frontend.h"
#include "replication/servers/frontend/process/settings.h"
#include "replication/servers/frontend/salvage/export.h"

#include <henge/henge.h>
#include <henge/replica.h>

struct backend_member {
    struct henge_node *node;
    struct henge_replica *replica; /* NULL without a topology store */
};

/* Only the worker's thread uses these. */
struct backend_worker {
    struct engine engine;
    struct henge_reader *reader;
};

/* For a server with one worker that also runs without a managed topology. Until it has one, the
 * server decides when to serve, and a stop has no primaries to hand over. */
struct backend_gossip_mode {
    bool (*is_active)(void *self); /* once it is false, it stays false */
    bool (*may_serve)(void *self);
    bool (*may_drain)(void *self);     /* it has keys, and other members can take them */
    bool (*stays_in_ring)(void *self); /* it keeps its keys while it is stopped */
};

struct backend {
    enum server_kind kind;
    /* Checks and completes the settings, for a start and for --validate. */
    bool (*check)(struct server_settings *settings, char *reason);
    /* Returns how many of `limit` descriptors the clients must leave to the member. */
    long (*descriptors)(const struct server_settings *settings, long limit);
    /* Opens the storage and joins the cluster. Sets the node even after a failure, if there is one.
     * `reason` is empty if the failure has been logged. */
    enum henge_status (*open)(void *self, struct server_settings *settings,
                              struct backend_member *member_out, char *reason);
    /* Prepares a worker, and adds the descriptors that must wake it to `epoll`. */
    bool (*attach)(void *self, uint32_t index, int epoll, struct backend_worker *worker_out);
    /* Does a worker's pending work, on its thread. The results are those of henge_shard_poll. */
    enum henge_status (*poll)(void *self, uint32_t index, uint64_t now, uint64_t *next_ns_out);
    /* Called only after a graceful stop, because a disk may hang. May be NULL. */
    void (*close)(void *self);
    /* Runs instead of the member, without `self`: see salvage/export.h. */
    void (*salvage)(struct exporter *exporter, const char *data_dir);
    const struct backend_gossip_mode *gossip_mode; /* may be NULL */
};

#endif
