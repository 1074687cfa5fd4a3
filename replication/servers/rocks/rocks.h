/* rocks.h - a member and its shards. See README.md for the design.
 *
 * Each worker of the process (process.h) owns one shard and its storage. Only worker 0 may use the
 * topology. */
#ifndef REPLICATION_SERVERS_ROCKS_ROCKS_H
#define REPLICATION_SERVERS_ROCKS_ROCKS_H

#include "replication/servers/frontend/process/info.h"

#include <pthread.h>

struct worker {
    struct member *member;
    struct henge_shard *shard;
    struct henge_reader *reader;
};

struct member {
    /* Constant once the workers have started: */
    struct henge_node *node;
    struct henge_replica *replica;
    struct henge_storage storages[HENGE_SHARDS_MAX];
    struct worker workers[HENGE_SHARDS_MAX];
    uint32_t shards;
    bool uses_slots;
    /* Only for worker 0: */
    uint64_t usable_bytes; /* for space_correct */
    /* Worker 0 keeps a copy of the topology's status for INFO. */
    pthread_mutex_t info_lock;
    struct server_info info;
    uint64_t info_ns; /* when it was copied */
};

/* --- engine.c: executes the front end's commands on a worker --- */
struct engine engine_of(struct worker *worker);
/* Refreshes member->info, and returns when to call it again. On worker 0. */
uint64_t engine_refresh_info(struct member *member, uint64_t now);

/* export.c: the salvage command */
struct exporter;
void export_shards(struct exporter *exporter, const char *data_dir);
#endif
