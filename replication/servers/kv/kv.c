/* kv.c - a replicated key-value store that speaks the Redis protocol, built on henge.
 *
 * Usage: henge-kv --config FILE [PORT [MEMBERS]]
 *
 * `topology.store` enables the managed topology, and MEMBERS gossip mode: see mode.c. --help-all
 * lists the settings, and README.md the guarantees.
 *
 * This file is the backend for process.h, with one worker. */
#include "replication/servers/kv/kv.h"

#include "replication/servers/frontend/connections/watch.h"
#include "replication/servers/frontend/process/dismissal.h"
#include "replication/servers/frontend/process/process.h"
#include "replication/servers/frontend/support/allocator.h"

#include <stdio.h>
#include <sys/epoll.h>

enum { RESERVED_DESCRIPTORS = 128 };

struct server {
    struct cluster cluster;
    struct watch_flag events_flag, transfers_flag;
};

static struct cluster *cluster_of(void *self) {
    return &((struct server *)self)->cluster;
}

/* --- Starting --- */
static bool check(struct server_settings *settings, char *reason) {
    if (settings->config.data_dir[0] == '\0') {
        snprintf(
            reason, HENGE_REASON_BYTES,
            "a member of a cluster needs a directory for its data; set data_dir (HENGE_DATA_DIR)");
        return false;
    }
    return mode_check(settings, reason);
}

static long descriptors(const struct server_settings *settings, long limit) {
    (void)settings;
    (void)limit;
    return RESERVED_DESCRIPTORS;
}

static enum henge_status open_member(void *self, struct server_settings *settings,
                                     struct backend_member *member_out, char *reason) {
    struct cluster *cluster = cluster_of(self);
    struct store *store = &cluster->store;
    allocator_prefer_huge_pages(store->tables, sizeof(store->tables));
    cluster->stream_bytes_per_s = settings->stream_mb << 20;
    cluster->tombstone_age_s = settings_tombstone_age_s(settings);
    store->slot_hash = settings_use_slots(settings) ? slot_hash : NULL;
    store->sizes.bytes_max = settings->sizes_mb << 20;
    (void)disk_open(store, settings->config.data_dir, settings->map_mb << 20);
    if (!mode_choose(cluster, settings, reason)) {
        return HENGE_INVALID;
    }
    const bool is_open = cluster_open(cluster, &settings->config);
    *member_out = (struct backend_member){cluster->node, cluster->replica};
    reason[0] = '\0'; /* cluster_open has logged it */
    return is_open ? HENGE_OK : cluster->failure != HENGE_OK ? cluster->failure : HENGE_INVALID;
}

static bool attach(void *self, uint32_t index, int epoll, struct backend_worker *worker_out) {
    struct server *server = self;
    struct cluster *cluster = &server->cluster;
    const int messages_fd = cluster->replica != NULL ? henge_shard_fd(cluster->shard)
                                                     : henge_messenger_fd(cluster->messenger);
    (void)index;
    *worker_out = (struct backend_worker){engine_of(cluster), cluster->reader};
    return watch_add(epoll, messages_fd, EPOLLIN, NULL) &&
           watch_add(epoll, disk_wake_fd(cluster->store.disk), EPOLLIN | EPOLLET, NULL) &&
           watch_add(epoll, henge_events_fd(cluster->events), EPOLLIN,
                     watch_flag_init(&server->events_flag)) &&
           (cluster->transfers == NULL ||
            watch_add(epoll, henge_transfers_fd(cluster->transfers), EPOLLIN,
                      watch_flag_init(&server->transfers_flag)));
}

/* --- Running --- */
static enum henge_status poll_member(void *self, uint32_t index, uint64_t now,
                                     uint64_t *next_ns_out) {
    struct server *server = self;
    struct cluster *cluster = &server->cluster;
    (void)index;
    if (watch_flag_take(&server->events_flag)) {
        cluster_changed(cluster);
    }
    if (watch_flag_take(&server->transfers_flag)) {
        cluster->transfers_ns = 0;
    }
    *next_ns_out = cluster->is_over ? now : cluster_turn(cluster, now);
    cluster->is_over |= cluster->has_drained && dismissal_advance();
    return cluster->has_failed ? cluster->failure : cluster->is_over ? HENGE_STOPPED : HENGE_OK;
}

static void close_store(void *self) {
    struct cluster *cluster = cluster_of(self);
    if (cluster->transfers != NULL) {
        data_version_close(&cluster->store, cluster->transfers);
        henge_transfers_destroy(cluster->transfers);
        cluster->transfers = NULL;
    }
    disk_close(&cluster->store);
}

/* --- Gossip mode --- */
static bool is_in_gossip_mode(void *self) {
    return !cluster_of(self)->is_managed;
}

static bool may_serve(void *self) {
    return cluster_may_serve(cluster_of(self));
}

static bool may_drain(void *self) {
    return cluster_may_drain(cluster_of(self));
}

static bool stays_in_ring(void *self) {
    return cluster_stays_in_ring(cluster_of(self));
}

int main(int argc, char **argv) {
    static const struct backend_gossip_mode gossip_mode = {is_in_gossip_mode, may_serve, may_drain,
                                                           stays_in_ring};
    static const struct backend kv = {.kind = SERVER_KV,
                                      .check = check,
                                      .descriptors = descriptors,
                                      .open = open_member,
                                      .attach = attach,
                                      .poll = poll_member,
                                      .close = close_store,
                                      .salvage = export_store,
                                      .gossip_mode = &gossip_mode};
    static struct server server;
    return process_run(&kv, &server, argc, argv);
}
