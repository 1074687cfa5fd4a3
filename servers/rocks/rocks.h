/* rocks.h - a member and its worker threads. See README.md for the design.
 *
 * Each worker owns one shard, its storage, a listener and the clients that it has accepted. Worker
 * 0 is the main thread, and also handles signals and the topology. */
#ifndef SERVERS_ROCKS_ROCKS_H
#define SERVERS_ROCKS_ROCKS_H

#include "servers/frontend/process/admin.h"
#include "servers/frontend/process/drain.h"
#include "servers/frontend/process/server.h"
#include "servers/frontend/process/service.h"

#include <pthread.h>
#include <sched.h>

struct worker {
    struct member *member;
    pthread_t thread;
    struct henge_shard *shard;
    struct henge_reader *reader;
    int epoll;
    struct listeners listeners;
    struct routing routing;
    bool is_serving;
    struct clients clients;
};

struct member {
    /* Constant once the workers have started: */
    struct server_settings settings;
    struct henge_node *node;
    struct henge_replica *replica;
    struct henge_storage storages[HENGE_SHARDS_MAX];
    struct worker *workers[HENGE_SHARDS_MAX];
    uint32_t shards;
    size_t clients_max; /* of all workers together */
    struct ports ports;
    cpu_set_t cpus; /* on which the process may run */
    bool pins_workers;
    /* Only for worker 0: */
    int signals;
    struct server_admin admin;
    struct drain drain;
    uint64_t usable_bytes; /* for space_correct */
    struct service service;
    bool is_leaving; /* a drain or a graceful stop has begun */
    /* Only shard 0 may use the topology, so it keeps a copy of the status for INFO. */
    pthread_mutex_t info_lock;
    struct server_info info;
    uint64_t info_ns; /* when it was copied */
};

/* --- engine.c: executes the front end's commands on a worker --- */
struct engine engine_of(struct worker *worker);
struct server_info engine_current_info(struct member *member); /* on worker 0 */
/* Refreshes member->info, and returns when to call it again. On worker 0. */
uint64_t engine_refresh_info(struct member *member, uint64_t now);

/* --- pinning.c: the workers' CPUs --- */
bool pinning_configure(struct member *member, char *reason);
/* Call it once all threads have started, because a new one inherits the CPUs of its creator. */
void pinning_apply(const struct member *member);

/* --- worker.c: the event loop --- */
/* Runs until the replica stops, and returns the reason. Worker 0 returns HENGE_OK if the process
 * has to exit without waiting for that. */
enum henge_status worker_run(struct worker *worker);
uint64_t now_ns(void);
#endif
