/* admin.h - the operator interface (henge/admin.h) of kv and rocks, which the settings
 * `control` and `http` enable. Its callbacks run on other threads, so they use only the fields
 * below. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_ADMIN_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_ADMIN_H

#include "replication/servers/frontend/process/settings.h"

#include <henge/admin.h>
#include <henge/replica.h>
#include <stdatomic.h>

struct server_admin {
    struct henge_admin *handle; /* NULL: it is not configured, or could not be opened */
    struct henge_node *node;
    struct henge_replica *replica; /* NULL without a topology store */
    atomic_bool is_serving;
    _Atomic uint32_t replicas; /* 0 until admin_note_topology */
    atomic_bool is_leaving;    /* worker 0 then stops the member */
};

/* A failure is logged, and the server runs without the interface. */
void admin_open(struct server_admin *admin, struct henge_node *node,
                const struct server_settings *settings, struct henge_replica *replica);
/* Reports that the server accepts clients, and prints the URL of the status page, if any. */
void admin_note_serving(struct server_admin *admin);
/* Reports that the cluster has a managed topology. Call it on the thread that polls shard 0. */
void admin_note_topology(struct server_admin *admin);

#endif
