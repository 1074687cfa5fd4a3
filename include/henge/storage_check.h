/* henge/storage_check.h - tests for a storage engine: conformance to henge/storage.h, and a
 * deterministic simulation of a cluster.
 *
 *     const struct henge_storage_check check = {
 *         .size_bytes = sizeof(check), .open = my_open, .close = my_close, .crash = my_crash};
 *     const struct henge_simulation simulation = {.size_bytes = sizeof(simulation), .seed = 1};
 *     return henge_storage_check(&check) + henge_storage_simulate(&check, &simulation, NULL) != 0;
 *
 * The checks are part of libhenge and are meant for an application's test suite. The engine may
 * complete its calls immediately, from its `poll` hook or on other threads. All hooks and storage
 * callbacks run on the calling thread. A run takes a few seconds, and aborts the process if it runs
 * out of memory. docs/replication/README.md is the guide. */
#ifndef HENGE_STORAGE_CHECK_H
#define HENGE_STORAGE_CHECK_H

#include <henge/replica.h>
#include <henge/runtime.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Both tests need `open` and `close`, and the check needs `crash`. Other fields may be 0. */
struct henge_storage_check {
    size_t size_bytes;
    void *context; /* the first argument of `open`, `report`, `update` and `choose` */

    /* Opens the storage in an existing directory, and fills in *storage_out, including its `state`.
     * The storage is new if the directory is empty. A simulation keeps several open. */
    enum henge_status (*open)(void *context, const char *directory,
                              struct henge_storage *storage_out);
    /* Closes a storage, whose `context` is the argument. It need not sync, and ideally leaves
     * what a killed process would. A call is in flight only if it has timed out, and must not be
     * completed after this returns. */
    void (*close)(void *engine);
    /* Like `close`, but discards what a power failure could lose, including writes from before the
     * last `open` that have never been synced. */
    void (*crash)(void *engine);
    /* Runs one iteration of the engine's event loop. Called repeatedly while a call is in
     * flight. */
    void (*poll)(void *engine);

    /* Called for each rule; `problem` is NULL if the rule holds. By default, the violated rules are
     * printed on stderr. */
    void (*report)(void *context, const char *rule, const char *problem);

    /* Where to create temporary directories, which are removed afterwards ($TMPDIR, or /tmp). */
    const char *directory;
    uint32_t key_bytes_max;   /* as in struct henge_replica_options, and at least 16 (64 KiB) */
    uint32_t value_bytes_max; /* likewise (1 MiB) */
    uint32_t timeout_ms;      /* for one call, in real time (30000) */
};
typedef struct henge_storage_check henge_storage_check_t;

/* Checks each rule on a new storage, and returns the number of rules that have not passed. Without
 * a `crash` hook, that includes the rules about power failures, which cannot be checked. Those
 * about `discard`, `scan_group` and `allows_expiry` apply only if these are set. A call that times
 * out ends the run. The checks damage nothing, so a report of damage is a violation. Any thread.
 * [may block] */
HENGE_PUBLIC unsigned henge_storage_check(const struct henge_storage_check *check);

/* --- Simulation --- */

/* A field of 0 has its default. */
struct henge_simulation {
    size_t size_bytes;
    uint64_t seed;
    uint32_t duration_s; /* of the faults, in simulated time (60) */
    /* Optional, as in struct henge_replica_options. Some of the operations are then updates. */
    uint32_t (*update)(void *context, struct henge_update *update);
    /* Optional. May change the kind, command and value of an operation before it is submitted, as a
     * function of `random`. The value must stay valid until the next call. By default, the command
     * is 0, and values and arguments are decimal numbers. */
    void (*choose)(void *context, uint64_t random, struct henge_operation *operation);
    /* Optional. Receives the members' logs, and each fault and operation at HENGE_LOG_INFO. */
    const struct henge_log *log;
};

struct henge_simulation_stats {
    size_t size_bytes;
    uint64_t trace; /* a hash of all operations, faults and storage calls, and their times */
    uint64_t operations_done, operations_not_executed, operations_in_doubt;
    uint64_t crashes, partitions, pauses;
};

/* Runs four members on this engine, in simulated time and without sockets. Clients submit random
 * operations and scans while members crash, pause and are partitioned, and storage calls are
 * delayed and reordered. A crash loses unsynced writes: through the `crash` hook, or else by
 * undoing some of them. At the end, all members crash and restart, and every key is read.
 *
 * Reports one rule, and returns 0 if the cluster recovered and all results were linearizable, and 1
 * otherwise. The engine receives one call at a time, so a seed repeats its run exactly, even if the
 * engine has threads. `stats_out` may be NULL; otherwise set its size_bytes. Any thread that has no
 * runtime with `threads = 0`. [may block] */
HENGE_PUBLIC unsigned henge_storage_simulate(const struct henge_storage_check *check,
                                             const struct henge_simulation *simulation,
                                             struct henge_simulation_stats *stats_out);

#ifdef __cplusplus
}
#endif
#endif
