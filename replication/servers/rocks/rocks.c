/* rocks.c - a thread-per-core key-value store on RocksDB, replicated by henge.
 *
 * This file is the backend for process.h. rocks behaves like kv under a managed topology, and
 * `shards` is the number of worker threads.
 *
 * The limit on buffers, the client IDs, and rejected_commands and evicted_clients in INFO are per
 * worker. The cluster fields of INFO are refreshed every 50 ms. */
#include "replication/servers/rocks/rocks.h"

#include "replication/admin/replica_server/directory.h"
#include "replication/servers/frontend/connections/watch.h"
#include "replication/servers/frontend/process/dismissal.h"
#include "replication/servers/frontend/process/process.h"
#include "replication/servers/frontend/routing/routing.h"
#include "replication/servers/frontend/support/log.h"
#include "replication/servers/frontend/updates/updates.h"
#include "replication/servers/rocks/storage.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { JOIN_MS = 10000, FETCHES_MAX = 32 };
enum { READERS_PER_SHARD = 3 }; /* two for henge, and one for the worker */
/* The node's sockets, data_dir and the operator interface; a worker's event loop and messenger. */
enum { PROCESS_DESCRIPTORS = 64, WORKER_DESCRIPTORS = 8 };

static bool check(struct server_settings *settings, char *reason) {
    struct henge_config *config = &settings->config;
    if (config->data_dir[0] == '\0' || config->topology_store[0] == '\0') {
        snprintf(reason, HENGE_REASON_BYTES,
                 "set data_dir (HENGE_DATA_DIR) and topology.store (HENGE_TOPOLOGY_STORE)");
        return false;
    }
    config->readers_max += READERS_PER_SHARD * (uint32_t)settings->shards;
    /* A start creates the data directory, so --validate checks its parent instead. */
    if (settings->validates && access(config->data_dir, F_OK) != 0) {
        (void)dirname(config->data_dir);
    }
    return true;
}

/* RocksDB gets up to a quarter of the descriptors. The number of connections to other members
 * changes with the cluster, so those and the clients each get half of the rest: 328 with 1,024
 * descriptors and two shards. */
static long descriptors(const struct server_settings *settings, long limit) {
    const uint32_t shards = (uint32_t)settings->shards;
    const long fixed =
        PROCESS_DESCRIPTORS + (long)shards * (WORKER_DESCRIPTORS + storage_descriptors(shards));
    return limit - (limit - fixed) / 2;
}

static bool open_storages(struct member *member, const struct server_settings *settings,
                          char *reason) {
    const char *data_dir = settings->config.data_dir;
    char path[sizeof(settings->config.data_dir) + 32];
    const struct sizing sizing = {.shards = member->shards,
                                  .cache_mb = (uint32_t)settings->cache_mb,
                                  .memtable_mb = (uint32_t)settings->memtable_mb,
                                  .sizes_mb = (uint32_t)settings->sizes_mb};
    const int fd = directory_open(data_dir);
    if (fd < 0) {
        snprintf(reason, HENGE_REASON_BYTES,
                 "cannot create or open %.800s: %s. Check HENGE_DATA_DIR", data_dir,
                 strerror(errno));
        return false;
    }
    close(fd);
    for (uint32_t i = 0; i < member->shards; i++) {
        snprintf(path, sizeof(path), "%s/shard-%u", data_dir, i);
        if (!storage_open(path, sizing, &member->storages[i])) {
            reason[0] = '\0'; /* it has logged the cause and the remedy */
            return false;
        }
    }
    return true;
}

static void measure_space(void *context, struct henge_space *disk) {
    struct member *member = context;
    struct usage total = {0};
    for (uint32_t i = 0; i < member->shards; i++) {
        storage_measure(member->storages[i].context, disk->free_bytes, &total);
    }
    space_correct(total, &member->usable_bytes, disk);
}

static enum henge_status open_replica(struct member *member, const struct server_settings *settings,
                                      char *reason) {
    const struct henge_config *config = &settings->config;
    const struct henge_runtime_options runtime = {.size_bytes = sizeof(runtime),
                                                  .log = server_log_for_henge()};
    struct henge_topology_store store;
    struct henge_topology_options topology = {.size_bytes = sizeof(topology),
                                              .fetches_max = FETCHES_MAX};
    struct henge_replica_options options = {.size_bytes = sizeof(options),
                                            .storages = member->storages,
                                            .shards = member->shards,
                                            .topology = &topology,
                                            .context = member,
                                            .update = replicated_update,
                                            .measure_space = measure_space,
                                            .may_stop = dismissal_may_stop,
                                            .key_bytes_max = RESP_VALUE_MAX,
                                            .value_bytes_max = UPDATE_ARGUMENT_MAX,
                                            .tombstone_age_s = settings_tombstone_age_s(settings),
                                            .stream_bytes_per_s = settings->stream_mb << 20};
    const char *directories[HENGE_SHARDS_MAX]; /* each may be a mount point or a link */
    for (uint32_t i = 0; i < member->shards; i++) {
        directories[i] = storage_directory(member->storages[i].context);
    }
    options.directories = directories;
    if (member->uses_slots) {
        routing_configure(&options);
    }
    /* If no seed responds in time, the node logs that and keeps retrying. */
    enum henge_status status =
        henge_open(config, &runtime, JOIN_MS, &member->node, reason, HENGE_REASON_BYTES);
    if (status == HENGE_OK || status == HENGE_TIMEOUT) {
        status = henge_topology_configure(config, &topology, &store, reason, HENGE_REASON_BYTES);
    }
    return status != HENGE_OK ? status
                              : henge_replica_create(member->node, &options, &member->replica,
                                                     reason, HENGE_REASON_BYTES);
}

static enum henge_status open_member(void *self, struct server_settings *settings,
                                     struct backend_member *member_out, char *reason) {
    struct member *member = self;
    member->shards = (uint32_t)settings->shards;
    member->uses_slots = settings_use_slots(settings);
    if (!open_storages(member, settings, reason)) {
        return HENGE_SYSTEM;
    }
    const enum henge_status status = open_replica(member, settings, reason);
    *member_out = (struct backend_member){member->node, member->replica};
    if (status == HENGE_OK) {
        member->info.name = henge_node_name(member->node);
    }
    return status;
}

static bool attach(void *self, uint32_t index, int epoll, struct backend_worker *worker_out) {
    struct member *member = self;
    struct worker *worker = &member->workers[index];
    *worker =
        (struct worker){.member = member, .shard = henge_replica_shard(member->replica, index)};
    if (henge_reader_create(member->node, "rocks", &worker->reader) != HENGE_OK) {
        return false;
    }
    *worker_out = (struct backend_worker){engine_of(worker), worker->reader};
    return watch_add(epoll, henge_shard_fd(worker->shard), EPOLLIN, NULL);
}

static enum henge_status poll_shard(void *self, uint32_t index, uint64_t now,
                                    uint64_t *next_ns_out) {
    struct member *member = self;
    const enum henge_status status =
        henge_shard_poll(member->workers[index].shard, now, next_ns_out);
    if (status == HENGE_OK && index == 0) {
        const uint64_t refresh_ns = engine_refresh_info(member, now);
        *next_ns_out = refresh_ns < *next_ns_out ? refresh_ns : *next_ns_out;
    }
    return status;
}

/* The process exits without closing the databases. Everything acknowledged is already synced, and
 * closing would block for as long as a disk hangs. RocksDB's threads are still running, so its
 * static destructors must not run either. */
int main(int argc, char **argv) {
    static const struct backend rocks = {.kind = SERVER_ROCKS,
                                         .check = check,
                                         .descriptors = descriptors,
                                         .open = open_member,
                                         .attach = attach,
                                         .poll = poll_shard,
                                         .salvage = export_shards};
    static struct member member = {.info_lock = PTHREAD_MUTEX_INITIALIZER};
    _exit(process_run(&rocks, &member, argc, argv));
}
