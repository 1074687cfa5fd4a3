/* henge/server.h - runs a member of a replicated store on its own threads.
 *
 * One call starts the node, the replica (henge/replica.h), a worker thread for each shard, and the
 * operator interface (henge/admin.h), with readiness, `henge drain` and `henge leave`. The
 * application supplies the storage, and submits operations from any thread:
 *
 *     const struct henge_server_options options = {
 *         .size_bytes = sizeof(options), .open = my_open, .close = my_close};
 *     struct henge_server *server;
 *     if (henge_server_open(&options, &server, reason, sizeof(reason)) != HENGE_OK) {
 *         ...
 *     }
 *     ... henge_replica_submit(henge_server_replica(server), &operation) ...
 *     status = henge_server_wait(server);
 *     henge_server_close(server);
 *
 * An engine that has its own event loops polls the shards itself instead. Link libhenge-admin
 * (pkg-config henge-admin, or henge::admin in CMake). The guide is
 * docs/replication/tutorial.md. */
#ifndef HENGE_SERVER_H
#define HENGE_SERVER_H

#include <henge/admin.h>
#include <henge/replica.h>
#include <henge/runtime.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_server; /* opaque */

/* Only `open` is required, and a field of 0 has its default. The structs and arrays need not
 * outlive henge_server_open, but the contexts in them must stay valid until henge_server_close. */
struct henge_server_options {
    size_t size_bytes;
    /* Needs a data_dir. By default, the LAN preset with the HENGE_* environment variables. */
    const struct henge_config *config;
    /* The number of shards, the update function, the limits and so on. Leave `storages`,
     * `directories` and `messenger` NULL. Without `topology`, it comes from
     * henge_topology_configure. */
    const struct henge_replica_options *replica;
    /* The log and the allocator. By default, warnings go to stderr. */
    const struct henge_runtime_options *runtime;
    /* The server sets `topology`, and supplies the log, `leave`, `drain` and `activate` unless
     * they are set. */
    const struct henge_admin_options *admin;

    void *context; /* the first argument of `open` */
    /* These open and close a shard's storage, as in struct henge_storage_check. They run on the
     * shard's thread, as the storage's callbacks do, and concurrently with those of other shards.
     * `open` should log the cause of a failure. `close` must complete or abandon any calls that are
     * in flight, and need not sync. */
    enum henge_status (*open)(void *context, const char *directory,
                              struct henge_storage *storage_out);
    void (*close)(void *engine);
    /* One per shard, for example to give each a disk (shard-0, shard-1 and so on in data_dir). A
     * missing one is created, and each is locked with flock, which fails with HENGE_BUSY. */
    const char *const *directories;

    /* One per shard: the CPU of its thread, or -1 for any. By default, shard i gets the i-th CPU
     * that the calling thread may use, provided that there are enough and that the shards need
     * more than half of them. Otherwise the machine is probably shared, and none is pinned. Threads
     * that `open` starts do not inherit the CPU. */
    const int *cpus;
    uint32_t stop_timeout_ms; /* for handing over the primaries in a graceful stop (5000) */
    /* Once the server is open, and until it is closed, the first SIGINT or SIGTERM calls
     * henge_server_stop, and the next kills the process. Only one server can have this set. */
    bool handles_signals;
};

/* Starts the member, and returns without waiting for the cluster to form. Operations can be
 * submitted immediately, and wait for it within their timeouts. `reason_out` may be NULL.
 *
 * Fails like henge_open, henge_topology_configure, henge_replica_create and henge_admin_open, or
 * with the status that `open` has returned. Every storage is closed again by then. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_server_open(const struct henge_server_options *options, struct henge_server **server_out,
                  char *reason_out, size_t reason_bytes);

/* These are valid until henge_server_close. Use only their functions that any thread may call,
 * and do not destroy them. Any thread. [wait-free] */
HENGE_PUBLIC struct henge_replica *henge_server_replica(struct henge_server *server);
/* See henge_server_replica. [wait-free] */
HENGE_PUBLIC struct henge_node *henge_server_node(struct henge_server *server);

/* These return the path of the control socket and the URL of the status page, or "" if there is
 * none. Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_server_control(const struct henge_server *server);
/* See henge_server_control. [wait-free] */
HENGE_PUBLIC const char *henge_server_url(const struct henge_server *server);

/* Waits until the cluster has formed and this member has a topology, so that clients can be
 * admitted. Otherwise returns HENGE_TIMEOUT, or HENGE_STOPPED if the server has stopped. Any thread
 * but a shard's. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_server_wait_ready(struct henge_server *server,
                                                                        uint32_t timeout_ms);

/* Begins a graceful stop, as henge_replica_stop does. Any thread, including a signal handler.
 * [non-blocking] */
HENGE_PUBLIC void henge_server_stop(struct henge_server *server);

/* Waits until the server has stopped. By then, every operation and scan has completed, the storages
 * are closed, and the node has left the cluster. Later operations fail with HENGE_STOPPED.
 *
 * Returns HENGE_OK after henge_server_stop, `henge leave` or a drain. Otherwise it returns the
 * failure of henge_shard_poll, which henge_replica_reason explains. A restart does not help after
 * HENGE_CONFLICT. Any number of threads, but no shard's. [may block] */
HENGE_PUBLIC enum henge_status henge_server_wait(struct henge_server *server);

/* Stops the server if it is running, waits for that, and frees it. No other thread may be using
 * it, its replica or its node. `server` may be NULL. In a forked child, it only restores the
 * signal handlers. Any thread but a shard's. [may block] */
HENGE_PUBLIC void henge_server_close(struct henge_server *server);

#ifdef __cplusplus
}
#endif
#endif
