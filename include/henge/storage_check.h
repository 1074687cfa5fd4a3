/* henge/storage_check.h - conformance tests for the contract in henge/storage.h.
 *
 *     const struct henge_storage_check check = {
 *         .size_bytes = sizeof(check), .open = my_open, .close = my_close};
 *     return henge_storage_check(&check) == 0 ? 0 : 1;
 *
 * The checks are part of libhenge and are meant for an application's test suite. The engine may
 * complete its calls immediately, from its `poll` hook or on other threads. All hooks and storage
 * callbacks run on the calling thread. A run takes a few seconds, and aborts the process if it runs
 * out of memory. docs/replication.md is the guide. */
#ifndef HENGE_STORAGE_CHECK_H
#define HENGE_STORAGE_CHECK_H

#include <henge/storage.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Only `open` and `close` are required. A field of 0 has its default. */
struct henge_storage_check {
    size_t size_bytes;
    void *context; /* the first argument of `open` and `report` */

    /* Opens the storage in an existing directory, and fills in *storage_out, including its `state`.
     * The storage is new if the directory is empty. */
    enum henge_status (*open)(void *context, const char *directory,
                              struct henge_storage *storage_out);
    /* Closes a storage, whose `context` is the argument. It need not sync. A call is in flight only
     * if it has timed out, and must not be completed after this returns. */
    void (*close)(void *engine);
    /* Like `close`, but discards what a power failure could lose. */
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

/* Checks each rule on a new storage, and returns the number of violated rules. A call that times out
 * ends the run. The rule about crashes is skipped without a `crash` hook. Any thread. [may block] */
HENGE_PUBLIC unsigned henge_storage_check(const struct henge_storage_check *check);

#ifdef __cplusplus
}
#endif
#endif
