/* rocks.c - a thread-per-core key-value store on RocksDB, replicated by henge.
 *
 * It has the command line, the settings and the signals of servers/kv under a managed topology.
 * `shards` is the number of worker threads. This file starts and stops the process.
 *
 * The process accepts up to 4,096 clients, while it has fewer than 4,224 descriptors open. It
 * raises its limit on open files to the hard limit, and reports a lower limit on clients if that is
 * still low. RocksDB then gets a quarter of the descriptors, and the clients half of the rest: 328
 * with 1,024 descriptors and two shards. The other half is for the connections to other members.
 *
 * The limit on buffers, the client IDs and the client counters in INFO are per worker. The cluster
 * fields of INFO are refreshed every 50 ms. */
#include "servers/rocks/rocks.h"

#include "servers/frontend/support/log.h"
#include "servers/frontend/support/allocator.h"
#include "servers/rocks/storage.h"

#include <libgen.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { JOIN_MS = 10000, LEAVE_MS = 1000, FETCHES_MAX = 32 };
enum { WORKERS_WAIT_S = CLOSING_MS / 1000 + 1 };
enum { READERS_PER_SHARD = 3 }; /* two for henge, and one for the worker */
/* The node's sockets, data_dir and the operator interface; a worker's event loop and messenger. */
enum { PROCESS_DESCRIPTORS = 64, WORKER_DESCRIPTORS = 8 };

/* Clients must not take the descriptors that the member needs to stay in the cluster. The number of
 * connections to other members changes with the cluster, so those get as many as the clients. */
static void limit_clients(struct member *member) {
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    const long limit = sysconf(_SC_OPEN_MAX);
    const long reserved =
        PROCESS_DESCRIPTORS +
        (long)member->shards * (WORKER_DESCRIPTORS + storage_descriptors(member->shards));
    const long share = (limit - reserved) / 2;
    member->clients_max = share < 1 ? 1 : share < CLIENTS_MAX ? (size_t)share : CLIENTS_MAX;
    if (member->clients_max < CLIENTS_MAX) {
        server_log(HENGE_LOG_WARN,
                   "the client limit is %zu, because only %ld files can be open; raise "
                   "`ulimit -n` for more",
                   member->clients_max, limit);
    }
}

static bool configure(struct member *member, char *reason) {
    struct henge_config *config = &member->settings.config;
    member->shards = (uint32_t)member->settings.shards;
    member->ports = server_ports(&member->settings);
    if (!pinning_configure(member, reason)) {
        return false;
    }
    if (config->data_dir[0] == '\0' || config->topology_store[0] == '\0') {
        snprintf(reason, HENGE_REASON_BYTES,
                 "set data_dir (HENGE_DATA_DIR) and topology.store (HENGE_TOPOLOGY_STORE)");
        return false;
    }
    config->readers_max += READERS_PER_SHARD * member->shards;
    limit_clients(member);
    return server_check(&member->settings, reason);
}

/* Gives each worker its own listeners on the same ports. The kernel spreads the connections. */
static bool create_workers(struct member *member, char *reason) {
    for (uint32_t i = 0; i < member->shards; i++) {
        struct worker *worker = member->workers[i] = allocate(sizeof(*worker));
        worker->member = member;
        clients_open(&worker->clients, engine_of(worker), server_time_limits(&member->settings));
        worker->epoll = epoll_create1(EPOLL_CLOEXEC);
        worker->clients.routing = member->ports.has_cluster ? &worker->routing : NULL;
        if (!server_listen(&member->settings, &member->ports,
                           i == 0 ? FIRST_LISTENER : FURTHER_LISTENER, &worker->listeners,
                           reason)) {
            return false;
        }
    }
    return true;
}

static bool open_storages(struct member *member, const struct henge_config *config, char *reason) {
    char path[sizeof(config->data_dir) + 32];
    const struct sizing sizing = {.shards = member->shards,
                                  .cache_mb = (uint32_t)member->settings.cache_mb,
                                  .memtable_mb = (uint32_t)member->settings.memtable_mb,
                                  .sizes_mb = (uint32_t)member->settings.sizes_mb};
    (void)mkdir(config->data_dir, 0700); /* if this fails, storage_open explains why */
    for (uint32_t i = 0; i < member->shards; i++) {
        snprintf(path, sizeof(path), "%s/shard-%u", config->data_dir, i);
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

static enum henge_status open_replica(struct member *member, const struct henge_config *config,
                                      char *reason) {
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
                                            .key_bytes_max = RESP_VALUE_MAX,
                                            .value_bytes_max = UPDATE_ARGUMENT_MAX,
                                            .stream_bytes_per_s = member->settings.stream_mb << 20};
    if (member->ports.has_cluster) {
        routing_set_hash(&options);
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

static sem_t stopped_shards;

static void *run_thread(void *context) {
    struct worker *worker = context;
    (void)worker_run(worker); /* worker 0 gets the same status */
    sem_post(&stopped_shards);
    server_close(&worker->listeners, &worker->clients, worker->member->signals);
    return NULL;
}

static bool start_workers(struct member *member, char *reason) {
    bool is_ok = sem_init(&stopped_shards, 0, 0) == 0 &&
                 server_watch(member->workers[0]->epoll, member->signals, EPOLLIN);
    member->workers[0]->thread = pthread_self();
    member->info.name = henge_node_name(member->node);
    for (uint32_t i = 0; is_ok && i < member->shards; i++) {
        struct worker *worker = member->workers[i];
        worker->shard = henge_replica_shard(member->replica, i);
        is_ok = henge_reader_create(member->node, "rocks", &worker->reader) == HENGE_OK;
        worker->routing.reader = worker->reader;
        is_ok = is_ok && server_watch(worker->epoll, henge_shard_fd(worker->shard), EPOLLIN) &&
                (i == 0 || pthread_create(&worker->thread, NULL, run_thread, worker) == 0);
    }
    if (!is_ok) {
        snprintf(reason, HENGE_REASON_BYTES,
                 "out of threads or descriptors; lower shards (KV_SHARDS)");
    }
    return is_ok;
}

/* Lets the other workers complete their operations, but does not wait for one that hangs. */
static void await_shards(const struct member *member, const struct timespec *deadline) {
    for (uint32_t i = 1; i < member->shards; i++) {
        (void)sem_timedwait(&stopped_shards, deadline);
    }
}

/* Likewise lets all workers send their last replies. */
static void close_workers(const struct member *member, const struct timespec *deadline) {
    server_close(&member->workers[0]->listeners, &member->workers[0]->clients, member->signals);
    for (uint32_t i = 1; i < member->shards; i++) {
        (void)pthread_timedjoin_np(member->workers[i]->thread, NULL, deadline);
    }
}

/* A start creates the data directory, so it need not exist yet. */
static int validate(struct server_settings *settings) {
    if (access(settings->config.data_dir, F_OK) != 0) {
        (void)dirname(settings->config.data_dir);
    }
    return settings_validate(settings);
}

/* Exits unless the member has started. */
static void start(struct member *member) {
    struct server_settings *settings = &member->settings;
    struct henge_config *config = &settings->config;
    char reason[HENGE_REASON_BYTES] = "see the log for details";
    enum henge_status status = HENGE_OK;
    const bool is_valid = configure(member, reason);
    if (is_valid && settings->validates) {
        exit(validate(settings));
    }
    allocator_tune();
    member->signals = server_take_over_signals();
    if (!is_valid || !create_workers(member, reason) || !open_storages(member, config, reason) ||
        (status = open_replica(member, config, reason)) != HENGE_OK ||
        !start_workers(member, reason)) {
        if (reason[0] != '\0') {
            server_log(HENGE_LOG_ERROR, "cannot start: %s%s", reason, routing_advice(reason));
        }
        _exit(settings->validates ? 2 : service_failure_code(settings, member->node, status));
    }
    admin_open(&member->admin, member->node, settings, member->replica);
    member->service =
        (struct service){.settings = settings, .node = member->node, .replica = member->replica};
}

/* The process exits without closing the databases. Everything acknowledged is already synced, and
 * closing would block for as long as a disk hangs. */
int main(int argc, char **argv) {
    static struct member member = {.info_lock = PTHREAD_MUTEX_INITIALIZER};
    settings_load(SERVER_ROCKS, argc, argv, &member.settings);
    start(&member);
    pinning_apply(&member);
    server_announce_node(member.node);
    const enum henge_status status = worker_run(member.workers[0]);
    service_stop(&member.service);
    const bool has_failed = status != HENGE_OK && status != HENGE_STOPPED;
    if (has_failed) {
        const char *cause = henge_replica_reason(member.replica);
        server_log(HENGE_LOG_ERROR, "%s%s", cause, routing_advice(cause));
    }
    const struct timespec deadline = {.tv_sec = time(NULL) + WORKERS_WAIT_S};
    if (status != HENGE_OK) {
        await_shards(&member, &deadline);
    }
    /* Leave gracefully, so that the others need not detect a crash. */
    const enum henge_status left = henge_node_leave(member.node, LEAVE_MS);
    if (status != HENGE_OK) {
        close_workers(&member, &deadline);
    }
    if (status == HENGE_STOPPED) { /* it may wait for the disk */
        henge_admin_close(member.admin.handle);
    }
    _exit((left == HENGE_OK || left == HENGE_TIMEOUT) && !has_failed
              ? 0
              : service_failure_code(&member.settings, member.node, status));
}
