/* managed.c - creates and polls the replica, which does all the work of a managed topology. */
#include "replication/servers/kv/kv.h"

#include "replication/servers/frontend/process/dismissal.h"
#include "replication/servers/frontend/updates/updates.h"

enum { FETCHES_MAX = 32 };

/* The replica shares gossip mode's messenger, and passes on the events that are not its own. */
static void take_message(void *cluster, const struct henge_message_event *event) {
    cluster_follow_mode(cluster); /* the replica may already have admitted a fenced request */
    messages_take(cluster, event);
}

static void measure_space(void *context, struct henge_space *space) {
    const struct cluster *cluster = context;
    disk_measure(&cluster->store, space);
}

bool managed_open(struct cluster *cluster, const struct henge_config *config, char *reason) {
    const struct henge_storage storage = storage_open(&cluster->storage, &cluster->store);
    struct henge_topology_store store;
    struct henge_topology_options topology = {.size_bytes = sizeof(topology),
                                              .fetches_max = FETCHES_MAX};
    struct henge_replica_options options = {.size_bytes = sizeof(options),
                                            .storages = &storage,
                                            .topology = &topology,
                                            .context = cluster,
                                            .update = replicated_update,
                                            .key_bytes_max = RESP_VALUE_MAX,
                                            .value_bytes_max = UPDATE_ARGUMENT_MAX,
                                            .stream_bytes_per_s = cluster->stream_bytes_per_s,
                                            .tombstone_age_s = cluster->tombstone_age_s,
                                            .messenger = cluster->messenger,
                                            .measure_space = measure_space,
                                            .may_stop = dismissal_may_stop};
    if (cluster->transfers != NULL) {
        options.message_event = take_message;
    }
    if (cluster->store.slot_hash != NULL) {
        routing_configure(&options);
    }
    cluster->failure =
        henge_topology_configure(config, &topology, &store, reason, HENGE_REASON_BYTES);
    if (cluster->failure == HENGE_OK) {
        cluster->failure = henge_replica_create(cluster->node, &options, &cluster->replica, reason,
                                                HENGE_REASON_BYTES);
    }
    if (cluster->failure != HENGE_OK) {
        return false;
    }
    cluster->shard = henge_replica_shard(cluster->replica, 0);
    return placement_check(cluster, managed_status(cluster).replicas, reason);
}

uint64_t managed_turn(struct cluster *cluster, uint64_t now) {
    uint64_t next_ns;
    for (size_t i = 0; i < STORE_PREFETCHES; i++) { /* completes those of the last commands */
        store_prefetch(&cluster->store, 0);
    }
    storage_poll(&cluster->storage);
    const enum henge_status status = henge_shard_poll(cluster->shard, now, &next_ns);
    if (status != HENGE_OK && status != HENGE_STOPPED) {
        cluster->has_failed = true;
        cluster->failure = status;
    }
    cluster->is_over |= status != HENGE_OK;
    return cluster->is_managed && quorum_convert(cluster) ? now : next_ns;
}

struct henge_topology_status managed_status(struct cluster *cluster) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    if (cluster->replica != NULL) {
        henge_topology_status(henge_replica_topology(cluster->replica), &status);
    }
    return status;
}
