/* henge/runtime.h - the threads, memory and transport that host nodes.
 *
 * Most applications need a single node and call henge_open (henge/node.h), which creates a runtime
 * for it. Use this API to host several nodes on one set of threads, or to control when the threads
 * start. A runtime hosts up to nodes_max nodes, outlives all of them, and cannot be restarted:
 *
 *     create -> start -> henge_node_create ... henge_node_destroy -> stop -> destroy
 *
 * A runtime has three roles: network I/O, gossip and failure detection. By default each runs on a
 * dedicated thread (henge-io, henge-gossip, henge-detect), pinned according to the `affinity`
 * setting and with all signals blocked. Any application thread may call the functions here, except
 * as noted below. One more thread, henge_maintain, does the work that blocks on DNS or the disk. It
 * is not pinned, and runs neither the thread hooks nor the application's allocator, log callback or
 * clock. The little memory that it needs comes from malloc. The same holds for the henge-offload
 * threads, which start on demand to write files and plan topology changes for henge/replica.h,
 * except that planning uses the application's allocator, if there is one, and then runs the hooks.
 *
 * CPUs. With `affinity = auto`, these threads use the CPUs of the thread that creates and starts
 * the runtime. If that thread is pinned to one CPU, they use the process's CPUs to which the
 * application has pinned no thread or, if there are none, the main thread's. A pinned thread may
 * also list any CPU that the process started with. So a process that is started under taskset or
 * in a cpuset stays there. With `affinity = none`, the threads inherit the caller's CPUs.
 *
 * Event loop integration. With `threads = 0`, the runtime starts no threads and is driven by one
 * application thread. That thread calls henge_runtime_start, henge_runtime_poll and
 * henge_runtime_destroy (or henge_open and henge_close):
 *
 *     struct pollfd wait = {.fd = henge_runtime_fd(runtime), .events = POLLIN};
 *     uint64_t next_ns = 0;
 *     while (is_running && henge_runtime_poll(runtime, now_ns(), &next_ns) == HENGE_OK) {
 *         poll(&wait, 1, milliseconds_until(next_ns));
 *     }
 *
 * - Blocking functions may be called on the polling thread; they drive the runtime while they wait.
 *   With timeout_ms 0, henge_node_join and henge_node_leave only start the operation, and an event
 *   reports the result (henge/events.h).
 * - Other threads may call everything except those functions and henge_runtime_stop. Their calls
 *   make the descriptor readable and are served by the next henge_runtime_poll.
 * - Poll promptly. If the loop stalls for longer than the probe timeout, other members will suspect
 *   the node.
 * - Call henge_node_maintain every few seconds.
 * - Seed host names are resolved synchronously by the thread that calls henge_node_join or
 *   henge_node_maintain. To avoid stalling the loop, use numeric addresses or call these two from
 *   another thread.
 *
 * fork. A child process inherits the runtime but not its threads, so the runtime is stopped in the
 * child. The parent is not affected. In the child:
 *
 * - Calls that need a runtime thread return HENGE_STOPPED.
 * - Readers continue to see the members as of the fork.
 * - henge's sockets and file locks are already closed when fork returns, so the child does not keep
 *   the parent from restarting. Descriptors that henge returned for polling stay open.
 * - henge_close, henge_node_destroy and henge_runtime_destroy are optional. They close no
 *   descriptor, and the memory is not freed until the child exits or calls exec.
 * - A runtime that had been created but not yet started can be started.
 *
 * docs/host-process.md also covers plugins, signals, sandboxes and checkers. */
#ifndef HENGE_RUNTIME_H
#define HENGE_RUNTIME_H

#include <henge/config.h>
#include <henge/status.h>
#include <henge/transport.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_runtime; /* opaque */

/* The purpose of an allocation, passed to the allocator with every request. */
enum henge_memory_tag {
    HENGE_MEMORY_CORE = 0, /* queues, timers, readers */
    HENGE_MEMORY_RING,     /* hash rings */
    HENGE_MEMORY_NET,      /* packet buffers and streams */
    HENGE_MEMORY_MEMBER,   /* member records and views */
    HENGE_MEMORY_EVENT,    /* event queues */
    HENGE_MEMORY_TAG_COUNT
};

/* A custom allocator. It must be thread-safe: it is called from henge threads and from application
 * threads that call henge, for example to create or destroy an object.
 *
 * henge reads and writes these blocks, and passes some to the kernel for I/O. It never discards,
 * remaps or protects their pages, and does not call madvise on them. They may therefore come from
 * memory that is registered with io_uring or a device. The same holds for blocks from malloc. */
struct henge_allocator {
    size_t size_bytes;
    void *context;
    /* `alignment` is a power of two. Return NULL if out of memory. */
    void *(*alloc)(void *context, size_t bytes, size_t alignment, enum henge_memory_tag tag);
    /* On failure return NULL and leave the old block unchanged. */
    void *(*resize)(void *context, void *block, size_t old_bytes, size_t new_bytes,
                    size_t alignment, enum henge_memory_tag tag);
    /* `bytes` is the size that was requested for the block. */
    void (*release)(void *context, void *block, size_t bytes, enum henge_memory_tag tag);
    /* May be NULL. Reports whole pages of an allocated block whose contents are no longer needed,
     * such as the buffers that a burst of traffic has used. They must stay readable and writable.
     * To reduce resident memory, call madvise(start, bytes, MADV_DONTNEED), but never on
     * registered memory, because the registration would keep the old pages. */
    void (*discard)(void *context, void *start, size_t bytes);
};

enum henge_log_level { HENGE_LOG_ERROR = 0, HENGE_LOG_WARN, HENGE_LOG_INFO, HENGE_LOG_DEBUG };

/* A log sink. `write` receives one line at a time, without a trailing newline; if it is NULL, the
 * log is discarded. It may be called from any henge thread and from application threads that call
 * henge, so it must be thread-safe, return quickly and not call back into henge. */
struct henge_log {
    size_t size_bytes;
    void *context;
    enum henge_log_level level; /* the most verbose level passed to `write` */
    void (*write)(void *context, enum henge_log_level level, const char *line);
};

/* A ready-made `write` callback that prints each line to stderr, prefixed with the program name.
 * `context` is unused. Any thread. [may block, for stderr] */
HENGE_PUBLIC void henge_log_to_stderr(void *context, enum henge_log_level level, const char *line);

/* Hooks that run on each runtime thread when it starts and just before it exits. Either may be
 * NULL. */
struct henge_thread_hooks {
    size_t size_bytes;
    void *context;
    void (*start)(void *context, const char *thread_name);
    void (*stop)(void *context, const char *thread_name);
};

/* A custom clock. */
struct henge_clock {
    size_t size_bytes;
    void *context;
    /* Returns wall-clock time in milliseconds since the Unix epoch. It is used for event timestamps
     * and for generation numbers, which distinguish a restarted node from its predecessor. It may
     * be called from any thread that calls henge. NULL selects the system clock. */
    uint64_t (*wall_ms)(void *context);
    /* Enables simulated time, and requires `threads = 0` and wall_ms. Time advances only as passed
     * to henge_runtime_poll, except that a blocking call skips ahead to the next deadline instead
     * of sleeping. Together with `random_seed` and the memory transport, this makes execution
     * deterministic: the same calls produce the same events and views. */
    bool is_simulated;
};

/* Overrides for the defaults: malloc, no log, no hooks, the system clock, and the transport named
 * in the config. A NULL pointer keeps the default. henge_runtime_create copies the structs. */
struct henge_runtime_options {
    size_t size_bytes;
    const struct henge_allocator *allocator;
    const struct henge_log *log;
    const struct henge_thread_hooks *thread_hooks;
    const struct henge_clock *clock;
    const struct henge_transport_adapter *transport; /* a custom transport */
};

/* Validates the config, opens the transport and allocates memory, without starting any threads.
 * `options` and `reason_out` may be NULL.
 *
 * Returns HENGE_UNSUPPORTED if the config requires io_uring and the kernel lacks a feature that
 * henge needs; reason_out and the log name the feature. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_runtime_create(const struct henge_config *config, const struct henge_runtime_options *options,
                     struct henge_runtime **runtime_out, char *reason_out, size_t reason_bytes);

/* Starts the threads and returns once they are all running. With `threads = 0`, the caller becomes
 * the polling thread instead. Returns HENGE_INVALID if the runtime has already been started or
 * stopped. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_runtime_start(struct henge_runtime *runtime);

/* Returns a file descriptor for poll, epoll or io_uring that is readable when henge_runtime_poll
 * has work to do, or -1 if the runtime has threads or has not been started. The descriptor stays
 * the same until henge_runtime_destroy closes it. Do not read from it. Any thread. [wait-free] */
HENGE_PUBLIC int henge_runtime_fd(const struct henge_runtime *runtime);

/* Runs one iteration of a runtime with `threads = 0`: handles packets, sends probes and publishes
 * views. It never sleeps and does a bounded amount of work. Call it whenever the descriptor is
 * readable, and at *next_ns_out, which is now_ns if work remains and UINT64_MAX if nothing is
 * scheduled. Calling it early is harmless.
 *
 * now_ns is the application's monotonic clock, which may be simulated. Its origin is arbitrary if
 * the first call precedes the first henge_node_create; otherwise it must be CLOCK_MONOTONIC. A
 * value lower than that of an earlier call is clamped to it. During a blocking henge call, time
 * advances with the system clock unless the clock is simulated (struct henge_clock).
 *
 *   HENGE_UNSUPPORTED  The runtime has its own threads.
 *   HENGE_STOPPED      The runtime is not running.
 *
 * Aborts the process if called from any thread but the one that called henge_runtime_start.
 * [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_runtime_poll(struct henge_runtime *runtime, uint64_t now_ns, uint64_t *next_ns_out);

/* Stops the threads and waits for them to exit. The nodes remain allocated but stop responding, so
 * the cluster sees them as crashed; call henge_node_leave first to leave gracefully. Calls in
 * progress return HENGE_STOPPED.
 *
 * Several application threads may call this concurrently, and each returns once the runtime has
 * stopped. It must not be called from a henge thread. With `threads = 0`, only the thread that
 * started the runtime may call it. [may block, for one loop iteration of each thread] */
HENGE_PUBLIC void henge_runtime_stop(struct henge_runtime *runtime);

/* Wakes the runtime's idle threads, so that turns_io, turns_gossip and turns_detector in
 * henge/stats.h advance unless a thread has stalled. For a watchdog: call it periodically, and
 * compare the counters. Does nothing unless the runtime is running. Any thread. [non-blocking] */
HENGE_PUBLIC void henge_runtime_wake(struct henge_runtime *runtime);

/* Stops the runtime if it is running, then frees it along with any remaining nodes.
 *
 * Calls in progress on other threads return HENGE_STOPPED. This function waits for them, and for
 * open read-side critical sections and pinned views, and aborts the process if that takes more than
 * 30 seconds. Destroying a runtime twice also aborts. With `threads = 0`, only the thread that
 * started the runtime may call it. [may block] */
HENGE_PUBLIC void henge_runtime_destroy(struct henge_runtime *runtime);

/* Returns the name of the transport in use: "io_uring", "epoll", "tcp", "memory", or that of a
 * custom transport. Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_runtime_transport(const struct henge_runtime *runtime);
/* Returns the reason why io_uring is not in use, or "" if it is. The runtime owns the string. Any
 * thread. [wait-free] */
HENGE_PUBLIC const char *henge_runtime_transport_reason(const struct henge_runtime *runtime);

/* Returns an upper bound on the bytes that a runtime with one node of this config holds from its
 * allocator, regardless of what other members send and how long readers hold views. Multiply by n
 * for n nodes. Returns 0 if henge_config_validate rejects the config.
 *
 * The bound excludes thread stacks, kernel memory, and objects that the application creates and
 * sizes itself: messengers, subscriptions, sessions, connection tables, transfers and standalone
 * rings.
 *
 * This is a worst case, far above typical usage. With the defaults it is dominated by rings of 16
 * million points. To reduce it, lower ring.points_max, ring.installed_bytes_max, members_max or
 * live_views_max. Any thread. [non-blocking] */
HENGE_PUBLIC uint64_t henge_memory_bound(const struct henge_config *config);

HENGE_PUBLIC const char *henge_version_text(void); /* "MAJOR.MINOR.PATCH" */
HENGE_PUBLIC unsigned henge_abi_version(void);     /* incremented when the ABI breaks */

#ifdef __cplusplus
}
#endif
#endif
