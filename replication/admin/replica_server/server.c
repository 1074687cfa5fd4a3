/* server.c - henge/server.h: starts the parts of a member in order, and stops them in reverse.
 *
 * A replica can stop by itself, after a drain or a failure, so a supervisor thread does the
 * shutdown. It frees nothing that the application may still be using. This directory uses only the
 * public API. */
#include "base/caller_struct.h"
#include "replication/admin/replica_server/commands.h"
#include "replication/admin/replica_server/signals.h"
#include "replication/admin/replica_server/workers.h"

#include <henge/henge.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { JOIN_MS = 1000, LEAVE_MS = 1000, STOP_MS = 5000 };
enum { READERS_PER_SHARD = 2, OWN_READERS = 4, READERS_LIMIT = 65534 };

enum state { STARTING, READY, STOPPED };

struct henge_server {
    pid_t process;            /* which opened it */
    struct commands commands; /* has the node and the replica */
    struct workers *workers;
    struct henge_admin *admin;
    struct henge_reader *reader; /* worker 0's */
    char control[PATH_MAX], url[PATH_MAX];
    pthread_t supervisor;
    bool has_supervisor, has_signals;

    pthread_mutex_t lock;
    pthread_cond_t changed;
    enum state state;
    enum henge_status status; /* once it has stopped */
};

/* The application's structs, with their defaults. */
struct settings {
    struct henge_server_options server;
    struct henge_config config;
    struct henge_runtime_options runtime;
    struct henge_replica_options replica;
    struct henge_storage storages[HENGE_SHARDS_MAX];
};

static enum henge_status fail(enum henge_status status, const char *text,
                              char reason[HENGE_REASON_BYTES]) {
    snprintf(reason, HENGE_REASON_BYTES, "%s", text);
    return status;
}

/* Copies the fields that both sides know. Sets *problem on failure, to `if_unknown` if `given` uses
 * another field. */
static void struct_read(void *out, size_t bytes, const void *given, const char *if_unknown,
                        const char **problem) {
    *(size_t *)out = bytes;
    if (given != NULL && !caller_struct_has_size(given, sizeof(size_t))) {
        *problem = "set size_bytes in the options and in each struct";
    } else if (!caller_struct_read(out, bytes, sizeof(size_t), given)) {
        *problem = if_unknown;
    }
}

/* Continues after an error, so that settings_free finds the store. Returns NULL or an error. */
static const char *structs_read(const struct henge_server_options *given, struct settings *settings,
                                struct henge_admin_options *admin) {
    struct henge_server_options *server = &settings->server;
    const char *problem = nullptr;
    struct_read(server, sizeof(*server), given, CALLER_STRUCT_UNKNOWN("henge_server_options"),
                &problem);
    struct_read(&settings->config, sizeof(settings->config), server->config,
                CALLER_STRUCT_UNKNOWN("henge_config"), &problem);
    struct_read(&settings->runtime, sizeof(settings->runtime), server->runtime,
                CALLER_STRUCT_UNKNOWN("henge_runtime_options"), &problem);
    struct_read(&settings->replica, sizeof(settings->replica), server->replica,
                CALLER_STRUCT_UNKNOWN("henge_replica_options"), &problem);
    struct_read(admin, sizeof(*admin), server->admin, CALLER_STRUCT_UNKNOWN("henge_admin_options"),
                &problem);
    return problem;
}

static enum henge_status settings_read(const struct henge_server_options *given,
                                       struct settings *settings, struct commands *commands,
                                       char reason[HENGE_REASON_BYTES]) {
    static const struct henge_log warnings = {
        .size_bytes = sizeof(warnings), .level = HENGE_LOG_WARN, .write = henge_log_to_stderr};
    const struct henge_server_options *server = &settings->server;
    struct henge_replica_options *replica = &settings->replica;
    struct henge_config *config = &settings->config;
    struct henge_admin_options *admin = &commands->given;
    henge_config_init(config, HENGE_PRESET_LAN);
    const char *problem = structs_read(given, settings, admin);
    if (problem != nullptr) {
        return fail(HENGE_INVALID, problem, reason);
    }
    if (server->open == NULL || replica->storages != NULL || replica->messenger != NULL) {
        return fail(HENGE_INVALID, "a server needs `open`, and no storages or messenger", reason);
    }
    if (replica->shards > HENGE_SHARDS_MAX) {
        return fail(HENGE_INVALID, "a replica has at most 128 shards", reason);
    }
    if (server->config == NULL &&
        henge_config_load_environment(config, reason, HENGE_REASON_BYTES) != HENGE_OK) {
        return HENGE_INVALID;
    }
    if (config->data_dir[0] == '\0' ||
        (config->topology_store[0] == '\0' && replica->topology == NULL)) {
        return fail(HENGE_INVALID,
                    "set data_dir and topology.store (HENGE_DATA_DIR and HENGE_TOPOLOGY_STORE)",
                    reason);
    }
    if (config->threads == 0) {
        return fail(HENGE_UNSUPPORTED, "a server needs threads; set threads to 1 or more", reason);
    }
    replica->shards = replica->shards != 0 ? replica->shards : 1;
    const uint32_t readers = OWN_READERS + READERS_PER_SHARD * replica->shards;
    commands->added_readers = config->readers_max + readers <= READERS_LIMIT ? readers : 0;
    config->readers_max += commands->added_readers;
    settings->runtime.log = settings->runtime.log != NULL ? settings->runtime.log : &warnings;
    admin->log = admin->log != NULL ? admin->log : settings->runtime.log;
    return HENGE_OK;
}

/* --- Running --- */

static void state_set(struct henge_server *server, enum state state) {
    pthread_mutex_lock(&server->lock);
    server->state = state;
    pthread_cond_broadcast(&server->changed);
    pthread_mutex_unlock(&server->lock);
}

/* Runs on shard 0's thread, which alone may use the topology. */
static void note_topology(void *context) {
    struct henge_server *server = context;
    const struct henge_view *view;
    if (atomic_load_explicit(&server->commands.replicas, memory_order_relaxed) != 0) {
        return;
    }
    henge_reader_begin(server->reader, &view);
    const bool has_topology = henge_view_epoch(view) > 0;
    henge_reader_end(server->reader);
    if (has_topology) {
        struct henge_topology_status status = {.size_bytes = sizeof(status)};
        henge_topology_status(henge_replica_topology(server->commands.replica), &status);
        server->commands.replicas = status.replicas;
        state_set(server, READY);
    }
}

/* The application's callbacks for the operator may use its storages, so those are closed second. */
static void parts_close(struct henge_server *server) {
    henge_admin_close(server->admin);
    workers_close(server->workers);
    server->admin = NULL;
    server->workers = NULL;
}

static void *supervise(void *context) {
    struct henge_server *server = context;
    const enum henge_status status = workers_wait(server->workers);
    parts_close(server);
    /* If this fails, the other members detect a crash instead. */
    (void)!henge_node_leave(server->commands.node, LEAVE_MS);
    server->status = status == HENGE_STOPPED ? HENGE_OK : status;
    state_set(server, STOPPED);
    return NULL;
}

static void stop(void *server) {
    henge_server_stop(server);
}

/* --- Starting --- */

/* Clears options->topology once henge_replica_create has taken over its store. */
static enum henge_status replica_open(struct henge_server *server, struct settings *settings,
                                      char reason[HENGE_REASON_BYTES]) {
    struct henge_topology_store store;
    struct henge_topology_options topology = {.size_bytes = sizeof(topology)};
    struct henge_replica_options options = settings->replica;
    struct henge_node *node;
    /* If no seed responds in time, the node logs that and keeps retrying. */
    enum henge_status status = henge_open(&settings->config, &settings->runtime, JOIN_MS, &node,
                                          reason, HENGE_REASON_BYTES);
    if (status != HENGE_OK && status != HENGE_TIMEOUT) {
        return status;
    }
    server->commands.node = node;
    reason[0] = '\0';
    status = henge_reader_create(node, "server", &server->reader);
    if (status == HENGE_OK && options.topology == NULL) {
        options.topology = &topology;
        status = henge_topology_configure(&settings->config, &topology, &store, reason,
                                          HENGE_REASON_BYTES);
    }
    if (status != HENGE_OK) {
        return status;
    }
    const char *directories[HENGE_SHARDS_MAX];
    for (uint32_t i = 0; i < options.shards; i++) {
        directories[i] = workers_directory(server->workers, i);
    }
    options.directories = directories;
    options.storages = settings->storages;
    settings->replica.topology = NULL;
    return henge_replica_create(node, &options, &server->commands.replica, reason,
                                HENGE_REASON_BYTES);
}

static enum henge_status admin_open(struct henge_server *server, const struct henge_config *config,
                                    char reason[HENGE_REASON_BYTES]) {
    const struct henge_admin_options options = commands_options(&server->commands);
    const enum henge_status status = henge_admin_open(server->commands.node, config, &options,
                                                      &server->admin, reason, HENGE_REASON_BYTES);
    snprintf(server->control, sizeof(server->control), "%s", henge_admin_control(server->admin));
    snprintf(server->url, sizeof(server->url), "%s", henge_admin_url(server->admin));
    return status;
}

static enum henge_status run(struct henge_server *server, char reason[HENGE_REASON_BYTES]) {
    workers_run(server->workers, server->commands.replica, note_topology, server);
    server->has_supervisor =
        thread_start(&server->supervisor, "henge-server", supervise, server) == 0;
    if (!server->has_supervisor) {
        henge_server_stop(server);
        (void)workers_wait(server->workers);
        return fail(HENGE_SYSTEM, "cannot start a thread", reason);
    }
    if (server->has_signals) {
        signals_install(stop, server);
    }
    return HENGE_OK;
}

/* The storages come first, so that the member does not join while they are still recovering. */
static enum henge_status start(struct henge_server *server, struct settings *settings,
                               char reason[HENGE_REASON_BYTES]) {
    const struct henge_server_options *options = &settings->server;
    server->commands.stop_timeout_ms =
        options->stop_timeout_ms != 0 ? options->stop_timeout_ms : STOP_MS;
    server->has_signals = options->handles_signals && signals_reserve();
    if (options->handles_signals && !server->has_signals) {
        return fail(HENGE_BUSY, "another server of this process has handles_signals", reason);
    }
    enum henge_status status =
        workers_open(options, settings->config.data_dir, settings->replica.shards,
                     settings->storages, &server->workers, reason);
    if (status == HENGE_OK) {
        status = replica_open(server, settings, reason);
    }
    if (status == HENGE_OK) {
        status = admin_open(server, &settings->config, reason);
    }
    return status == HENGE_OK ? run(server, reason) : status;
}

/* The application's store is closed after any failure, as by henge_replica_create. */
static void settings_free(struct settings *settings) {
    const struct henge_topology_options *topology = settings->replica.topology;
    if (topology != NULL && topology->store != NULL && topology->store->close != NULL) {
        topology->store->close(topology->store->context);
    }
    explicit_bzero(&settings->config, sizeof(settings->config)); /* it has the cluster key */
    free(settings);
}

enum henge_status henge_server_open(const struct henge_server_options *options,
                                    struct henge_server **server_out, char *reason_out,
                                    size_t reason_bytes) {
    char reason[HENGE_REASON_BYTES] = "";
    struct settings *settings = calloc(1, sizeof(*settings));
    struct henge_server *server = settings != NULL ? calloc(1, sizeof(*server)) : NULL;
    enum henge_status status = HENGE_NO_MEMORY;
    if (server != NULL) {
        pthread_condattr_t monotonic;
        pthread_condattr_init(&monotonic);
        pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
        pthread_cond_init(&server->changed, &monotonic);
        pthread_condattr_destroy(&monotonic);
        server->process = getpid();
        pthread_mutex_init(&server->lock, NULL);
        status = settings_read(options, settings, &server->commands, reason);
    }
    if (status == HENGE_OK) {
        status = start(server, settings, reason);
    }
    if (status != HENGE_OK) {
        henge_server_close(server);
    }
    if (settings != NULL) {
        settings_free(settings);
    }
    *server_out = status == HENGE_OK ? server : NULL;
    if (reason_out != NULL && reason_bytes > 0) {
        const char *text = reason[0] != '\0' ? reason : henge_status_text(status);
        snprintf(reason_out, reason_bytes, "%s", status == HENGE_OK ? "" : text);
    }
    return status;
}

/* --- The other public functions --- */

struct henge_replica *henge_server_replica(struct henge_server *server) {
    return server->commands.replica;
}

struct henge_node *henge_server_node(struct henge_server *server) {
    return server->commands.node;
}

const char *henge_server_control(const struct henge_server *server) {
    return server->control;
}

const char *henge_server_url(const struct henge_server *server) {
    return server->url;
}

enum henge_status henge_server_wait_ready(struct henge_server *server, uint32_t timeout_ms) {
    struct timespec deadline;
    clock_gettime(CLOCK_MONOTONIC, &deadline);
    const long ns = deadline.tv_nsec + (long)(timeout_ms % 1000) * 1000000;
    deadline.tv_sec += timeout_ms / 1000 + ns / 1000000000;
    deadline.tv_nsec = ns % 1000000000;
    pthread_mutex_lock(&server->lock);
    for (int error = 0; server->state == STARTING && error == 0;) {
        error = pthread_cond_timedwait(&server->changed, &server->lock, &deadline);
    }
    const enum state state = server->state;
    pthread_mutex_unlock(&server->lock);
    return state == READY ? HENGE_OK : state == STOPPED ? HENGE_STOPPED : HENGE_TIMEOUT;
}

void henge_server_stop(struct henge_server *server) {
    henge_replica_stop(server->commands.replica, server->commands.stop_timeout_ms);
}

enum henge_status henge_server_wait(struct henge_server *server) {
    pthread_mutex_lock(&server->lock);
    while (server->state != STOPPED) {
        pthread_cond_wait(&server->changed, &server->lock);
    }
    pthread_mutex_unlock(&server->lock);
    return server->status;
}

void henge_server_close(struct henge_server *server) {
    if (server == NULL) {
        return;
    }
    /* A forked child has none of the threads, and the files are its parent's. */
    if (server->process != getpid()) {
        if (server->has_signals) {
            signals_release();
        }
        return;
    }
    if (server->has_supervisor) {
        henge_server_stop(server);
        pthread_join(server->supervisor, NULL);
    }
    parts_close(server);
    if (server->has_signals) {
        signals_release();
    }
    if (server->commands.replica != NULL) {
        henge_replica_close(server->commands.replica);
    }
    if (server->reader != NULL) {
        henge_reader_destroy(server->reader);
    }
    if (server->commands.node != NULL) {
        /* The supervisor has left already. */
        henge_close(server->commands.node, server->has_supervisor ? 0 : LEAVE_MS);
    }
    pthread_cond_destroy(&server->changed);
    pthread_mutex_destroy(&server->lock);
    free(server);
}
