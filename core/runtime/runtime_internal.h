/* core/runtime/runtime_internal.h - the structs of a runtime and of a node, and which thread owns
 * which field.
 *
 * The three roles (io_role.h, gossip_role.h, detector_role.h) share only the queues, the published
 * views and the members' live status. Application threads interact through control calls
 * (control.h), readers and event queues. registry.h counts the calls in progress.
 *
 * Services never see these structs. They use core/service/service.h. */
#ifndef CORE_RUNTIME_RUNTIME_INTERNAL_H
#define CORE_RUNTIME_RUNTIME_INTERNAL_H

#include "base/clock.h"
#include "base/epoch.h"
#include "base/networks.h"
#include "core/node/detector_node.h"
#include "core/node/gossip_node.h"
#include "core/diagnostics/address_watch.h"
#include "core/diagnostics/condition_state.h"
#include "core/queues/control.h"
#include "core/diagnostics/durations.h"
#include "core/evidence/fault_state.h"
#include "core/queues/inbox.h"
#include "core/replay/replay_guard.h"
#include "core/runtime/service_env.h"
#include "core/storage/node_files.h"
#include "core/diagnostics/node_log.h"
#include "core/threads/app_loop.h"
#include "core/queues/role_queues.h"
#include "core/diagnostics/service_counters.h"
#include "core/threads/thread.h"
#include "henge/henge.h"
#include "henge/inline.h"
#include "io/crypto/seal.h"
#include "io/transport/transport.h"

struct broadcast_subscriber;
struct io_role;
struct gossip_role;
struct detector_role;
struct seed_names;
struct store_link;
struct subscriptions;
struct view_publisher;

enum role_id { ROLE_IO = 0, ROLE_GOSSIP, ROLE_DETECTOR, ROLE_COUNT };

enum runtime_phase {
    RUNTIME_CREATED = 0,
    RUNTIME_STARTING,
    RUNTIME_RUNNING,
    RUNTIME_STOPPING,
    RUNTIME_STOPPED,
};

enum { READER_NAME_BYTES = 32, APPLICATION_HINTS_MAX = 32 };

/* One registered application reader, aligned so that it shares no cache line. */
struct henge_reader {
    alignas(64) struct henge_inline_reader header; /* applications also read and write this */
    _Atomic(struct epoch_reader *) epoch;          /* relaxed: it lasts as long as the runtime */
    struct gossip_node *gossip;
    _Atomic(struct henge_node *) node;
    _Atomic uint32_t in_use;
    _Atomic uint64_t name_words[4]; /* 31 bytes and a NUL, readable while it changes */
};

/* The maintenance thread (core/api/node_maintain.h). */
struct maintainer {
    pthread_t thread; /* owned by the thread that starts or stops the runtime, like is_started */
    bool is_started;
    _Atomic uint32_t is_wanted; /* a futex; any thread */
    cpu_set_t cpus;             /* that it may use, as may the threads of offload.h; constant */
    /* Code that any of these threads may run uses these instead of the runtime's. Any thread. */
    struct memory memory; /* from malloc */
    struct henge_log log; /* passes the thread's lines to the gossip thread */
};

struct henge_runtime {
    /* Set before the threads start, and constant afterwards. */
    struct henge_config config;
    struct henge_log log;
    struct henge_thread_hooks thread_hooks;
    struct henge_clock clock;
    struct pool_sizes sizes;
    const struct henge_transport_adapter *adapter; /* read when the transport is created */
    struct transport *transport;
    char transport_reason[256];
    struct epoch_domain *epochs;
    struct role_queues queues;
    struct io_role *io;
    struct gossip_role *gossip;
    struct detector_role *detector;
    struct waker *wakers[ROLE_COUNT]; /* of the thread that runs the role */
    uint64_t destroy_wait_ns;         /* after this, a view that is still held is fatal */

    struct shared_keys keys;               /* any thread */
    struct memory memory;                  /* any thread */
    struct record_pool *record_pool;       /* gossip thread, or any thread once it has exited */
    struct ring_cache *rings;              /* likewise */
    struct peer_interning *peer_interning; /* detector thread, or any thread once it has exited */
    struct thread_group threads;
    struct app_loop loop;                /* used with `threads = 0` */
    _Atomic(struct henge_node *) *nodes; /* by ID; an ID is claimed by compare-and-swap */
    struct control_list controls;
    struct henge_reader *readers; /* readers_max */
    counter steps[ROLE_COUNT];
    counter receive_stalls, streams_refused; /* I/O thread: last copied from the transport */
    counter backlog_since_ns; /* I/O thread: every poll since then was full; 0: the last was not */
    _Atomic bool has_hints[HINT_SOURCES]; /* node_hints.h: a node has some */
    _Atomic uint32_t placement_requests;  /* placement_writer.c; not 0: its thread runs */
    struct maintainer maintainer;

    /* registry.h, under its lock. */
    struct henge_runtime *next;
    enum runtime_phase phase;
    uint32_t calls;    /* in progress, including those on its nodes */
    bool is_ending;    /* henge_runtime_destroy has begun */
    bool is_inherited; /* its threads run in the parent process */
};

/* Returns true if the application's event loop drives the runtime (`threads = 0`). */
static inline bool runtime_has_loop(const struct henge_runtime *runtime) {
    return runtime->loop.thread != NULL;
}

/* Returns the clock that all deadlines use. Any thread. */
static inline uint64_t runtime_now_ns(const struct henge_runtime *runtime) {
    return runtime_clock_now(&runtime->loop.clock);
}

/* For generations and the times of events. Any thread. */
static inline uint64_t runtime_wall_ms(const struct henge_runtime *runtime) {
    return wall_ms_of(&runtime->clock);
}

/* Returns the calling thread's nonce source, after renewing it if that is due. */
static inline struct seal_sender *runtime_sender(const struct henge_runtime *runtime,
                                                 struct seal_sender *sender, uint64_t now_ns) {
    if (seal_sender_is_due(sender, now_ns)) {
        seal_sender_renew(sender, now_ns, runtime_wall_ms(runtime));
    }
    return sender;
}

/* A shorter backlog is just a burst. */
#define BACKLOG_LEAST_NS (5 * NS_PER_MS)

/* Returns how long the I/O thread has been behind with its input. */
static inline uint64_t runtime_backlog(const struct henge_runtime *runtime, uint64_t now_ns) {
    const uint64_t since_ns = counter_get(&runtime->backlog_since_ns);
    return since_ns != 0 && since_ns + BACKLOG_LEAST_NS <= now_ns ? now_ns - since_ns : 0;
}

/* Counted by the I/O thread. */
struct io_node_counters {
    counter packets_received, packets_sent, bytes_received, bytes_sent;
    counter refused[SEAL_REFUSAL_COUNT], misdirected, challenges;
    counter dropped_quota, dropped_send, dropped_kernel, unknown_channel;
    counter streams_opened, streams_accepted, streams_failed;
};

struct henge_node {
    /* Set before the threads know the node, and constant afterwards. */
    struct henge_runtime *runtime;
    uint32_t id;
    uint32_t endpoint;
    uint32_t link; /* the interface of link-local addresses, 0: none */
    struct henge_address bound;
    struct henge_address address;     /* advertised */
    uint8_t boot_id[SEAL_BOOT_BYTES]; /* random, and new at each start */
    struct networks networks;
    uint64_t random_seed;
    uint64_t first_generation;
    const struct former_peer *former; /* borrowed while the node is being created */
    uint32_t former_count;
    struct view_publisher *view_publisher; /* NULL without a view_file */

    struct live_status live_status; /* live_status.h: one writer for each field */

    /* Gossip thread. */
    struct gossip_node *gossip;        /* any thread may read its view and counters */
    bool is_attached;                  /* ATTACH has made its round trip */
    bool is_detaching;                 /* silent until the other roles have dropped it */
    bool is_detached;                  /* DETACH has made its round trip */
    uint64_t wall_due_ns;              /* when to read the wall clock next */
    uint64_t placement_hash;           /* placement_writer.c: as last seen */
    _Atomic bool is_placement_unsaved; /* cleared by its thread */
    struct node_log log;
    struct address_watch address_watch;
    struct fault_detector faults;
    struct serving serving;
    uint32_t reported_health, storage_health; /* enum henge_health; the worse one is advertised */
    struct conditions conditions;             /* any thread may read `active` */
    struct down_members down;                 /* any thread may read `count` */
    counter keys_malformed;                   /* any thread may read it */
    /* Any thread may read them. */
    struct durations members_publication, ring_publication, convergence;
    struct subscriptions *subscriptions;
    struct store_link *store_links; /* one for each struct henge_transfers */
    uint32_t store_instances;
    _Atomic bool is_handing_off; /* see struct departure; any thread may read it */
    struct broadcast_subscriber *broadcast_subscribers; /* messengers subscribed to broadcasts */
    struct henge_address named_seeds[HENGE_SEEDS_MAX];  /* the last join's explicit seeds */
    size_t named_seeds_count;                           /* 0 if it used the configured ones */
    _Atomic uint32_t leaves; /* leaves started; each cancels the joins called before it */
    /* Events report the results of joins and leaves: see gossip_role_outcomes. */
    /* JOIN_IN_PROGRESS: the result has yet to be reported. */
    enum membership_join_state join_reported;
    uint64_t join_log_ns; /* when to log that no seed has accepted the node */
    bool is_leave_open;   /* a leave's result has yet to be reported */
    bool had_peers;       /* there were members to notify of the leave */
    /* Views and rings are built only once the node has a reader. In a process with a thousand
     * nodes, few of them do. */
    _Atomic bool is_read;

    /* Detector thread. */
    struct detector_node *detector;
    struct durations round_trips; /* any thread may read it */
    uint64_t drops_reported;      /* the last value of io.dropped_kernel passed to the detector */

    /* I/O thread. */
    struct io_node_counters io;
    struct replay_guard replay_guard;

    /* Created by the first messenger, and freed with the node. */
    _Atomic(struct inboxes *) inboxes;

    /* Application threads. */
    struct seed_names *seeds;
    struct secret_watch secrets;
    struct node_files files;          /* under its lock; unused without a data_dir */
    _Atomic bool has_topology;        /* a struct henge_topology exists */
    uint32_t topologies_created;      /* owned by the thread that set has_topology */
    _Atomic uint32_t is_maintained;   /* 1: a thread is in henge_node_maintain */
    pthread_mutex_t maintenance_lock; /* between that thread and the maintenance thread */
    _Atomic uint32_t joins;     /* calls of henge_node_join; each supersedes the earlier ones */
    _Atomic bool is_unresolved; /* the last join attempt resolved no address */
    _Atomic(struct unresolved_join *) unresolved_join; /* node_join.c; NULL: there is none */
    _Atomic uint64_t broadcasts_full_ns; /* the broadcast token bucket: broadcasts.c */

    _Atomic uint64_t hints[NODE_HINTS_MAX]; /* node_hints.h: name hashes; 0: free */
    _Atomic uint64_t silence_hints[NODE_HINTS_MAX];
    _Atomic uint64_t application_hints[APPLICATION_HINTS_MAX];

    struct service_env env;           /* any thread */
    struct service_counters services; /* any thread */

    uint32_t calls;             /* in progress; under the registry's lock */
    bool is_created;            /* under the same lock: henge_node_create has succeeded */
    _Atomic bool is_ending;     /* henge_node_destroy has begun */
    _Atomic bool is_restarting; /* henge_node_prepare_restart has been called */

    /* Set before the threads know the node. reconfigure.c changes parts of it, under the lock of
     * `seeds`. It comes last, so that the fields used for each packet span at most two pages. */
    struct henge_config config;
};

/* Returns the node with this ID, or NULL. Acquire: pairs with the exchange in id_take (node.c), so
 * that the node's fields are visible. */
static inline struct henge_node *runtime_node(const struct henge_runtime *runtime, uint32_t id) {
    return atomic_load_explicit(&runtime->nodes[id], memory_order_acquire);
}

/* Returns true if a join that was called after `leaves` leaves must stop, because the node is
 * leaving or being destroyed, or its runtime is stopping. Relaxed: these flags publish no other
 * data. */
static inline bool node_join_is_cancelled(const struct henge_node *node, uint32_t leaves) {
    return atomic_load_explicit(&node->is_ending, memory_order_relaxed) ||
           atomic_load_explicit(&node->runtime->threads.stop, memory_order_relaxed) != 0 ||
           atomic_load_explicit(&node->leaves, memory_order_relaxed) != leaves;
}

/* Runs a call on the gossip thread. The caller has entered the node (registry.h). */
static inline enum henge_status node_control(struct henge_node *node, struct control *control) {
    control->node = node;
    return control_run(&node->runtime->controls, control);
}

#endif
