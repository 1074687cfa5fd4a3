/* topology.c - runs the managed topology (henge/topology.h) and carries out its events. */
#include "examples/kv/managed.h"

#include <stdio.h>

enum { FETCHES_MAX = 32 };
#define FAILING_NS UINT64_C(10000000000) /* after the last failed write */

/* Ties the store to henge's identity of the disk, so that henge rejects any other pairing of files.
 * A refill is noted only while the store is empty, so its records are not taken for old ones after
 * a restart. */
static bool follow_disk(struct cluster *cluster) {
    struct store *store = &cluster->store;
    const struct henge_topology_status status = topology_status(cluster);
    const bool is_new =
        status.refill_epoch != 0 && status.refill_epoch != store->state.refill_epoch;
    cluster->has_old_records = is_new && store->state.bytes > 0;
    return store_save(store, &store->state.disk_id, status.disk_id) &&
           (!is_new || cluster->has_old_records ||
            store_save(store, &store->state.refill_epoch, status.refill_epoch));
}

void topology_reject_old_records(struct cluster *cluster) {
    if (!cluster->has_failed) {
        fprintf(stderr, "kv: cannot refill: the data directory has old records, from a backup or a "
                        "disk that was replaced, which could bring back deleted keys. Move its "
                        "contents aside and restart\n");
    }
    cluster->is_over = cluster->has_failed = true;
}

bool topology_open(struct cluster *cluster, const struct henge_config *config, char *reason) {
    struct henge_topology_store store;
    struct henge_topology_options options = {.size_bytes = sizeof(options),
                                             .fetches_max = FETCHES_MAX,
                                             .is_empty = cluster->store.state.disk_id == 0,
                                             .disk_id = cluster->store.state.disk_id};
    if (henge_topology_configure(config, &options, &store, reason, HENGE_REASON_BYTES) !=
            HENGE_OK ||
        henge_topology_create(cluster->node, &options, &cluster->topology, reason,
                              HENGE_REASON_BYTES) != HENGE_OK) {
        return false;
    }
    return placement_check(cluster, topology_status(cluster).replicas, reason) &&
           henge_watchdog_create(cluster->node, &cluster->store.watchdog) == HENGE_OK &&
           follow_disk(cluster);
}

struct henge_topology_status topology_status(struct cluster *cluster) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    if (cluster->topology != NULL) {
        henge_topology_status(cluster->topology, &status);
    }
    return status;
}

void topology_report_health(struct cluster *cluster, uint64_t now) {
    const bool has_failed = cluster->failed_writes != cluster->store.rollbacks;
    const bool was_failing = cluster->failing_until_ns != 0;
    const bool is_failing = has_failed || now < cluster->failing_until_ns;
    if (is_failing == was_failing ||
        henge_node_set_health(cluster->node, is_failing ? HENGE_FAILING : HENGE_HEALTHY) ==
            HENGE_OK) {
        cluster->failed_writes = cluster->store.rollbacks;
        cluster->failing_until_ns = has_failed   ? now + FAILING_NS
                                    : is_failing ? cluster->failing_until_ns
                                                 : 0;
    }
}

void topology_turn(struct cluster *cluster, uint64_t now) {
    struct henge_topology_event event;
    cluster->is_over |=
        henge_topology_poll(cluster->topology, now, &cluster->topology_ns) != HENGE_OK;
    if (!follow_disk(cluster)) { /* the store has logged why */
        cluster->is_over = cluster->has_failed = cluster->has_old_records = true;
    }
    while (henge_topology_next(cluster->topology, &event) == HENGE_OK) {
        if (event.type == HENGE_TOPOLOGY_FETCH) {
            fetch_begin(cluster, &event);
        } else if (event.type == HENGE_TOPOLOGY_CANCELLED) {
            fetch_cancel(cluster, event.id);
        } else if (event.type == HENGE_TOPOLOGY_DELETE && !cluster->has_old_records) {
            cluster->counts.ranges_deleted +=
                store_delete(&cluster->store, event.after, event.until) > 0;
        }
        cluster->is_over |= event.type == HENGE_TOPOLOGY_DRAINED && cluster->is_draining;
    }
}
