/* cluster.c - the henge node, and the switch from gossip mode to a managed topology. */
#include "base/min_max.h"
#include "replication/servers/kv/kv.h"

#include "replication/servers/frontend/support/log.h"
#include "replication/servers/frontend/support/remedy.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

enum {
    JOIN_MS = 10000,
    LEAVE_MS = 1000,
    EVENTS_KEPT = 16,
    SETTLE_MS = 100,
    REQUESTS_MAX = 256 * 1024,
    QUEUE_BYTES_MAX = 64 * 1024 * 1024,   /* per member */
    MESSAGE_BYTES_MAX = 256 * 1024 * 1024 /* fits several maximum-size records (handoff.c) */
};

static const char disk_refused[] =
    "this data is refused. The message above says why, and what each choice costs. To start empty, "
    "move the data_dir aside; do not erase it, because it may have the only copy of some writes. "
    "To start as restored, create a file named 'restored' in it";

/* --- Ownership and timestamps --- */
bool cluster_is_disk_accepted(const struct cluster *cluster) {
    const enum henge_transfers_state state = henge_transfers_get_state(cluster->transfers);
    return state == HENGE_TRANSFERS_INCOMPLETE || state == HENGE_TRANSFERS_COMPLETE;
}

/* A minority's ring never shrinks, so only henge can tell. The ring's size still matters, because
 * new members that have not found the others must not take themselves for the whole cluster. */
static bool has_majority(const struct cluster *cluster, size_t ring_members) {
    return 2 * ring_members > cluster->members_wanted &&
           henge_transfers_sees_majority(cluster->transfers);
}

struct place cluster_find(struct cluster *cluster, uint64_t hash) {
    const struct henge_view *view;
    struct henge_member self;
    struct place place = {.state = HENGE_RING_JOINING};
    henge_reader_begin(cluster->reader, &view);
    place.rings = henge_view_rings_fingerprint(view, NULL);
    place.members_count = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
    if (cluster->transfers != NULL) {
        place.has_majority = has_majority(cluster, place.members_count);
        place.is_complete = henge_transfers_view_has(cluster->transfers, view, hash - 1, hash);
    }
    if (henge_members_by_slot(view, cluster->self, &self) == HENGE_OK) {
        place.state = self.ring_state;
    }
    if (cluster->transfers == NULL ||
        henge_view_route(view, hash, cluster->copies, &place.route) != HENGE_OK) {
        place.route.owners_count = place.route.pending_count = 0;
    }
    henge_reader_end(cluster->reader);
    return place;
}

bool cluster_is_owner(const struct henge_view *view, uint64_t hash, size_t copies, uint32_t slot) {
    struct henge_route route;
    return henge_view_route(view, hash, copies, &route) == HENGE_OK &&
           henge_route_has(&route, slot);
}

void cluster_saw_time(struct cluster *cluster, uint64_t time) {
    cluster->time = time > cluster->time ? time : cluster->time;
}

uint64_t cluster_next_time(struct cluster *cluster) {
    cluster->time++;
    cluster_saw_time(cluster, wall_ns());
    return cluster->time;
}

/* --- Both modes --- */
enum admission cluster_execute(struct cluster *cluster, struct submission *submission,
                               struct slice key, struct slice value, struct time_limits limits) {
    if (cluster->is_managed) {
        /* An operation must not overtake one that began in gossip mode. */
        return TAILQ_EMPTY(&cluster->operations)
                   ? replicated_execute(cluster->shard, submission, key, value, limits)
                   : MUST_WAIT;
    }
    if (submission->kind >= SET_NX || submission->kind == GET_EXPIRY ||
        submission->kind == GET_VERSION || submission->kind == SCAN || submission->kind == LIST) {
        submission->done(submission, &(struct result){.outcome = NEEDS_TOPOLOGY});
    } else {
        quorum_begin(cluster, submission, key, value, limits.timeout_ms);
    }
    return STARTED;
}

bool cluster_is_settled(struct cluster *cluster) {
    if (cluster->transfers != NULL) {
        return cluster_find(cluster, 0).state == HENGE_RING_ACTIVE &&
               henge_transfers_waits_for(cluster->transfers, NULL, 0) == 0;
    }
    const struct henge_topology_status status = managed_status(cluster);
    return cluster->is_managed && status.is_settled && status.is_ready;
}

/* The storage policy keeps owners that are down in the ring, possibly for a whole outage, and the
 * cluster cannot settle until they are back. The majority serves what it can meanwhile. */
static bool is_in_outage(struct cluster *cluster) {
    const struct place place = cluster_find(cluster, 0);
    const struct henge_view *view;
    bool has_down_owner = false;
    if (!place.has_majority || place.state != HENGE_RING_ACTIVE) {
        return false;
    }
    henge_reader_begin(cluster->reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    size_t left = henge_ring_members_count(ring);
    for (uint32_t slot = 0; left > 0 && slot < HENGE_NO_SLOT; slot++) {
        if (henge_ring_name(ring, slot) != NULL) {
            has_down_owner |= !henge_view_is_up(view, slot);
            left--;
        }
    }
    henge_reader_end(cluster->reader);
    return has_down_owner;
}

static void refuse_start(struct cluster *cluster, const char *reason) {
    server_log(HENGE_LOG_ERROR, "cannot start: %s", reason);
    cluster->is_over = cluster->has_failed = true;
    cluster->failure = HENGE_INVALID;
}

bool cluster_may_serve(struct cluster *cluster) {
    char reason[HENGE_REASON_BYTES];
    if (cluster->has_failed) {
        return false;
    }
    const bool is_ready = cluster_is_settled(cluster) || is_in_outage(cluster);
    if (!mode_check_peers(cluster, reason) || (is_ready && !mode_save(cluster, reason))) {
        refuse_start(cluster, reason);
        return false;
    }
    return is_ready;
}

/* A joining member owns nothing. */
bool cluster_may_drain(struct cluster *cluster) {
    return cluster->transfers != NULL && cluster->members_wanted > 1 &&
           cluster_find(cluster, 0).state != HENGE_RING_JOINING;
}

static bool is_disk_refused(const struct cluster *cluster) {
    return cluster->transfers != NULL &&
           henge_transfers_get_state(cluster->transfers) == HENGE_TRANSFERS_REFUSED;
}

/* Leaving would move the keys away, and a restart would move them back. With a refused disk, henge
 * has already left, unless the name now belongs to another disk. */
bool cluster_stays_in_ring(struct cluster *cluster) {
    return is_disk_refused(cluster) || (cluster->transfers != NULL && !cluster->has_drained &&
                                        cluster_find(cluster, 0).state != HENGE_RING_JOINING);
}

/* From here on, this process rejects gossip-mode requests, and the replica admits fenced ones.
 * Since it never does both, no gossip-mode write can reach a quorum after a primary has read
 * one. */
static void convert(struct cluster *cluster) {
    cluster->is_managed = true;
    if (cluster->transfers != NULL) {
        henge_transfers_destroy(cluster->transfers);
        cluster->transfers = NULL;
        cluster->is_over |= !mode_end_gossip(cluster);
    }
    if (cluster_find(cluster, 0).state == HENGE_RING_JOINING) {
        cluster->is_over |= henge_node_set_ring_state(cluster->node, HENGE_RING_ACTIVE) != HENGE_OK;
    }
    quorum_convert(cluster);
}

void cluster_follow_mode(struct cluster *cluster) {
    const struct henge_view *view;
    if (cluster->is_managed || cluster->has_failed) {
        return;
    }
    henge_reader_begin(cluster->reader, &view);
    const bool has_topology = henge_view_epoch(view) > 0;
    henge_reader_end(cluster->reader);
    if (has_topology && cluster->replica != NULL) {
        convert(cluster);
    } else if (has_topology) {
        server_log(HENGE_LOG_ERROR, "the cluster has a managed topology; set HENGE_TOPOLOGY_STORE");
        cluster->is_over = cluster->has_failed = true;
        cluster->failure = HENGE_REFUSED;
    }
}

/* Keeps a later start from serving the data in gossip mode. A rollback clears the flag again. */
static void mark_data_as_managed(struct store *store) {
    struct store_identity identity = store->state.identity;
    identity.is_managed = true;
    if (!store->state.identity.is_managed && store_save(store, &identity)) {
        store_commit(store, true);
    }
}

static void gossip_turn(struct cluster *cluster, uint64_t now) {
    data_version_turn(&cluster->data_version, &cluster->store, cluster->transfers, now);
    if (now >= cluster->transfers_ns) {
        cluster->is_over |=
            henge_transfers_poll(cluster->transfers, now, &cluster->transfers_ns) != HENGE_OK;
        handoff_turn(cluster);
        if (is_disk_refused(cluster)) {
            server_log(HENGE_LOG_ERROR, "%s", disk_refused);
            cluster->is_over = cluster->has_failed = true;
            cluster->failure = HENGE_REFUSED;
        }
    }
    if (now >= cluster->retry_ns) {
        cluster->retry_ns = now + RETRY_NS;
        quorum_retry(cluster);
        handoff_continue(cluster);
    }
}

uint64_t cluster_turn(struct cluster *cluster, uint64_t now) {
    const bool was_managed = cluster->is_managed;
    store_poll(&cluster->store);
    if (cluster->transfers != NULL) {
        gossip_turn(cluster, now);
    }
    uint64_t next_ns =
        cluster->replica != NULL ? managed_turn(cluster, now) : messages_poll(cluster, now);
    cluster_follow_mode(cluster);
    if (cluster->is_managed) {
        mark_data_as_managed(&cluster->store);
    }
    const bool has_replied = messages_turn(cluster);
    if (quorum_turn(cluster) || has_replied || cluster->is_managed != was_managed ||
        storage_is_due(&cluster->storage)) {
        return now;
    }
    if (cluster->transfers != NULL) {
        const bool has_retries = cluster->waiting_count > 0 || cluster->handoff.is_waiting;
        next_ns = min_of(next_ns, cluster->transfers_ns);
        next_ns = min_of(next_ns, has_retries ? cluster->retry_ns : UINT64_MAX);
    }
    return next_ns;
}

/* --- The node --- */
void cluster_changed(struct cluster *cluster) {
    struct henge_event event;
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    while (henge_events_next(cluster->events, &event) == HENGE_OK) {
        /* The events only wake the server. */
    }
    /* Exit if another process has won a conflict over this node's name; henge logs it. */
    if (henge_stats_get(cluster->node, &stats) == HENGE_OK && stats.has_name_conflict != 0) {
        cluster->is_over = cluster->has_failed = true;
        cluster->failure = HENGE_CONFLICT;
    } else if (henge_condition_is_active(cluster->node, "upgrade_refused")) {
        cluster->is_over = cluster->has_failed = true;
        cluster->failure = HENGE_REFUSED;
    }
}

/* A short settle_ms is safe, because members with different rings reject each other's requests.
 * A restore is declared by a file, since a setting would stay in effect for later starts. */
static bool open_transfers(struct cluster *cluster, const char *directory, char *reason) {
    if (!data_id_assign(&cluster->data_version, &cluster->store)) {
        snprintf(
            reason, HENGE_REASON_BYTES,
            "the ID of the data cannot be written to kv.log; free some space, or check the disk");
        return false;
    }
    char restored[HENGE_PATH_BYTES + sizeof("/restored")];
    snprintf(restored, sizeof(restored), "%s/restored", directory);
    const struct henge_transfers_options options = {
        .size_bytes = sizeof(options),
        .replicas = (uint32_t)cluster->copies,
        .fetches_max = TRANSFERS_MAX,
        .settle_ms = SETTLE_MS,
        .is_empty = store_is_new(&cluster->store),
        .has_quorum_writes = true,
        .is_restored = unlink(restored) == 0,
        .data_version = data_version_of(&cluster->store),
        .data_id = data_id_of(&cluster->store.state.identity)};
    const enum henge_status status =
        henge_transfers_create(cluster->node, &options, &cluster->transfers);
    if (status == HENGE_CONFLICT) {
        cluster->failure = HENGE_REFUSED;
        snprintf(reason, HENGE_REASON_BYTES, "%s", disk_refused);
    } else if (status == HENGE_SYSTEM || status == HENGE_UNSUPPORTED) {
        snprintf(reason, HENGE_REASON_BYTES, "the data_dir is unusable, as logged above");
    }
    return status == HENGE_OK;
}

/* A new member that refuses to start leaves, or the others would wait for it. */
static bool agrees_with_peers(struct cluster *cluster, char *reason) {
    if (mode_check_peers(cluster, reason)) {
        return true;
    }
    if (cluster->store.state.bytes == 0 && henge_node_leave(cluster->node, LEAVE_MS) != HENGE_OK) {
        server_log(HENGE_LOG_WARN,
                   "could not leave the cluster; evict this member unless it returns");
    }
    cluster->failure = HENGE_INVALID;
    return false;
}

bool cluster_open(struct cluster *cluster, const struct henge_config *config) {
    const bool has_topology = config->topology_store[0] != '\0';
    const bool gossips = cluster->members_wanted > 0;
    quorum_open(cluster);
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .log = server_log_for_henge()};
    const struct henge_messenger_options limits = {.size_bytes = sizeof(limits),
                                                   .requests_max = REQUESTS_MAX,
                                                   .message_bytes_max = MESSAGE_BYTES_MAX,
                                                   .queue_bytes_max = QUEUE_BYTES_MAX};
    const struct henge_view *view;
    char reason[HENGE_REASON_BYTES] = "";
    /* If no seed responds in time, the node logs that and keeps retrying. */
    cluster->failure =
        henge_open(config, &options, JOIN_MS, &cluster->node, reason, sizeof(reason));
    if ((cluster->failure != HENGE_OK && cluster->failure != HENGE_TIMEOUT) ||
        henge_reader_create(cluster->node, "kv", &cluster->reader) != HENGE_OK ||
        !agrees_with_peers(cluster, reason) ||
        henge_messenger_create(cluster->node, &limits, &cluster->messenger) != HENGE_OK ||
        (gossips && !open_transfers(cluster, config->data_dir, reason)) ||
        (has_topology && !managed_open(cluster, config, reason)) ||
        henge_events_subscribe(cluster->node,
                               1 << HENGE_NAME_CONFLICT | 1 << HENGE_EPOCH_CHANGED |
                                   1 << HENGE_CONDITIONS_CHANGED,
                               EVENTS_KEPT, &cluster->events) != HENGE_OK ||
        getentropy(&cluster->writer, sizeof(cluster->writer)) != 0) {
        server_log(HENGE_LOG_ERROR, "cannot start: %s%s",
                   reason[0] != '\0' ? reason
                                     : "out of memory, descriptors or readers (readers_max)",
                   routing_advice(reason));
        remedy_follow_up(reason);
        return false;
    }
    cluster_changed(cluster); /* a conflict may have preceded the subscription */
    henge_reader_begin(cluster->reader, &view);
    cluster->self = henge_view_self(view);
    henge_reader_end(cluster->reader);
    return true;
}
