/* member.c - drives the topology on shard 0, and turns its events into orders. */
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/recovery/receipts.h"
#include "replication/lib/topology/member/extensions.h"
#include <stdio.h>

/* A busy shard does not know whether the topology's descriptor is readable, so it polls at this
 * interval. */
#define BUSY_POLL_NS NS_PER_MS
enum { DRAINED_STOP_MS = 5000 };

/* Returns false if the event must wait, for memory or for the disk's identity. */
static bool take_event(struct henge_shard *shard, const struct henge_topology_event *event) {
    struct henge_replica *replica = shard->replica;
    switch (event->type) {
    case HENGE_TOPOLOGY_FETCH:
        /* After a crash, records in a storage without an identity would count as old records.
         * Only a record that 0.2.0 has stored gives it ranges that early. */
        if (replica->member.saved.disk_id != topology_disk_of(replica->member.topology).disk_id) {
            return false;
        }
        if (!identity_allows_fetch(replica)) {
            break;
        }
        counter_add(event->missed_since == 0 ? STAT(shard, fetches_full)
                                             : STAT(shard, fetches_catching_up),
                    1);
        return order_issue(replica, &(struct order){.kind = ORDER_FETCH, .event = *event}) != NULL;
    case HENGE_TOPOLOGY_DELETE:
        return order_issue(replica, &(struct order){.kind = ORDER_DELETE, .event = *event}) != NULL;
    case HENGE_TOPOLOGY_CANCELLED:
        orders_cancel_fetch(replica, event->id);
        break;
    case HENGE_TOPOLOGY_DRAINED:
        if (!shard->is_stopping) {
            counter_set(&replica->stop_timeout_ms, DRAINED_STOP_MS + 1);
            replica_wake_all(replica);
        }
        break;
    case HENGE_TOPOLOGY_PRIMARY_GAINED:
    case HENGE_TOPOLOGY_PRIMARY_LOST:
    case HENGE_TOPOLOGY_CHANGE_ENDED:
        if (replica->options.topology_event != NULL) {
            replica->options.topology_event(replica->options.context, event);
        }
        break;
    }
    return true;
}

static void poll_topology(struct henge_shard *shard) {
    struct henge_replica *replica = shard->replica;
    struct local_member *member = &replica->member;
    member->polled_ns = shard->now_ns;
    if (henge_topology_poll(member->topology, shard->now_ns, &member->topology_ns) ==
            HENGE_STOPPED ||
        !control_is_open(replica->env->controls)) {
        replica_end(replica, HENGE_STOPPED);
        return;
    }
    const uint64_t wait_ns = lease_file_step(replica);
    if (wait_ns != 0) {
        member->topology_ns = time_earlier(member->topology_ns, shard->now_ns + wait_ns);
    }
    if (topology_is_saving_identity(member->topology)) {
        return;
    }
    if (identity_step(replica)) {
        member->topology_ns = 0;
    }
    while (member->has_deferred_event ||
           henge_topology_next(member->topology, &member->deferred_event) == HENGE_OK) {
        member->has_deferred_event = !take_event(shard, &member->deferred_event);
        if (member->has_deferred_event) {
            shard_wake_at(shard, shard->now_ns + BACKGROUND_RETRY_NS);
            return;
        }
    }
}

enum henge_status member_advertise(struct henge_replica *replica, bool wants_expiry) {
    char text[32];
    (void)snprintf(text, sizeof(text), "%u+%d+%s" REPLICA_IS_OPEN, replica->options.shards,
                   replica->options.messenger != NULL ? 0 : HENGE_SERVICE_SHARDS,
                   !replica->allows_expiry ? ""
                   : wants_expiry          ? REPLICA_WANTS_EXPIRY
                                           : REPLICA_ALLOWS_EXPIRY);
    const enum henge_status status =
        henge_node_set_metadata(replica->node, REPLICA_METADATA_KEY, text);
    replica->member.has_requested_expiry = wants_expiry && status == HENGE_OK;
    return status;
}

static void check_conflicts(struct henge_replica *replica) {
    if (replica_status(replica) != HENGE_OK) {
        return;
    }
    /* A node that has lost its name never communicates again, so every operation would time out. */
    if (counter_get(replica->env->gossip.has_name_conflict) != 0) {
        (void)snprintf(replica->reason, sizeof(replica->reason),
                       "another process has taken the name %s. Stop that process, or give one of "
                       "the two a unique name and an empty data directory; then restart",
                       henge_node_name(replica->node));
        replica_end(replica, HENGE_CONFLICT);
    } else if (henge_condition_is_active(replica->node, "upgrade_refused")) {
        (void)snprintf(replica->reason, sizeof(replica->reason),
                       "another member runs a release that is too old; the log names it, and "
                       "says how to upgrade");
        replica_end(replica, HENGE_REFUSED);
    } else if (atomic_load_explicit(&replica->is_outdated, memory_order_relaxed)) {
        (void)snprintf(
            replica->reason, sizeof(replica->reason),
            "the disk was probably restored from a backup or a snapshot, and may have "
            "keys that were deleted since. Move all of the member's data aside to "
            "rejoin as an empty member. If other members are refused too, keep the "
            "data and see docs/replication/backup.md. To run on it although those keys return, "
            "create %.400s/%s." ACCEPTANCE_SUFFIX " and restart",
            replica->env->config->data_dir, henge_node_name(replica->node));
        replica_end(replica, HENGE_CONFLICT);
    } else if (!replica->allows_expiry && expiry_is_enabled(replica->shards[0])) {
        (void)snprintf(replica->reason, sizeof(replica->reason),
                       "the cluster has keys that expire, which this member's storage engine does "
                       "not support. Run it with an engine that sets allows_expiry");
        replica_end(replica, HENGE_CONFLICT);
    }
}

void member_step(struct henge_shard *shard, bool is_idle) {
    struct henge_replica *replica = shard->replica;
    struct local_member *member = &replica->member;
    if (orders_collect(replica) || is_idle || shard->now_ns >= member->topology_ns ||
        shard->now_ns >= member->polled_ns + BUSY_POLL_NS) {
        poll_topology(shard);
    }
    if (atomic_load_explicit(&replica->wants_expiry, memory_order_relaxed) &&
        !member->has_requested_expiry) {
        (void)member_advertise(replica, true); /* the next poll retries */
    }
    check_conflicts(replica);
    monitor_step(shard);
    stop_member_step(shard);
    shard_wake_at(shard, member->topology_ns);
    /* The other shards pin their views, so they have to follow even when they are idle. */
    if (member->view_number != shard->view->number) {
        member->view_number = shard->view->number;
        for (uint32_t i = 1; i < replica->options.shards; i++) {
            messenger_wake(replica->shards[i]->messenger);
        }
    }
}
