/* core/runtime/runtime_internal.h - the structs of a runtime and of a node, and which thread owns
 * which field.
 *
 * The three roles (io_role.h, gossip_role.h, detector_role.h) share nothing but the queues, the
 * published views and the live status of members. Application threads come in by control calls
 * (control.h), readers and event queues; registry.h counts those that are inside. */
#ifndef CORE_RUNTIME_RUNTIME_INTERNAL_H
#define CORE_RUNTIME_RUNTIME_INTERNAL_H

#include "base/clock.h"
#include "base/epoch.h"
#include "base/networks.h"
#include "core/node/detector_node.h"
#include "core/node/gossip_node.h"
#include "core/runtime/address_watch.h"
#include "core/runtime/condition_state.h"
#include "core/runtime/control.h"
#include "core/runtime/durations.h"
#include "core/runtime/fault_state.h"
#include "core/runtime/inbox.h"
#include "core/runtime/io_admission.h"
#include "core/storage/node_files.h"
#include "core/runtime/node_log.h"
#include "core/threads/app_loop.h"
#include "core/runtime/role_queues.h"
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

enum role_id { ROLE_IO = 0, ROLE_GOSSIP, ROLE_DETECTOR, ROLE_COUNT };

enum runtime_phase {
    RUNTIME_CREATED = 0,
    RUNTIME_STARTING,
    RUNTIME_RUNNING,
    RUNTIME_STOPPING,
    RUNTIME_STOPPED,
};

enum { READER_NAME_BYTES = 32, NODE_HINTS_MAX = 4 };

/* One registered application reader; with cache lines of its own. */
struct henge_reader {
    _Alignas(64) struct henge_inline_reader header; /* programs read and write it, too */
    _Atomic(struct epoch_reader *) epoch; /* relaxed: those of a runtime last as long as it */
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
};

struct henge_runtime {
    /* Set before the threads start, and not changed after. */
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
    uint64_t destroy_wait_ns;         /* then a view that is still held is taken for a mistake */

    struct shared_keys keys;               /* any thread */
    struct memory memory;                  /* any thread */
    struct record_store *store;            /* gossip thread, or any when it has ended */
    struct ring_cache *rings;              /* the same */
    struct peer_interning *peer_interning; /* detector thread, or any when it has ended */
    struct thread_group threads;
    struct app_loop loop;                /* of a runtime without threads */
    _Atomic(struct henge_node *) *nodes; /* by id; an id is taken by exchange */
    struct control_list controls;
    struct henge_reader *readers; /* readers_max */
    counter steps[ROLE_COUNT];
    counter receive_stalls, streams_refused; /* io thread: the transport's, as it last looked */
    counter backlog_since_ns; /* io thread: all turns since then were full; 0: the last was not */
    _Atomic bool has_hints;   /* node_hints.h: a node has some */
    _Atomic uint32_t placement_requests; /* placement_writer.c; not 0: its thread runs */
    struct maintainer maintainer;

    /* registry.h, under its lock. */
    struct henge_runtime *next;
    enum runtime_phase phase;
    uint32_t calls;    /* that are inside, those of its nodes too */
    bool is_ending;    /* henge_runtime_destroy has begun */
    bool is_inherited; /* its threads run in the parent process */
};

/* Does the program's own loop do the work (`threads = 0`)? */
static inline bool runtime_has_loop(const struct henge_runtime *runtime) {
    return runtime->loop.thread != NULL;
}

/* The time by which all deadlines are kept. Any thread. */
static inline uint64_t runtime_now_ns(const struct henge_runtime *runtime) {
    return runtime_clock_now(&runtime->loop.clock);
}

/* The program's clock of the runtime options, else the system's. Any thread. */
static inline uint64_t wall_ms_of(const struct henge_clock *clock) {
    return clock->wall_ms != NULL ? clock->wall_ms(clock->context) : clock_wall_ms();
}

/* For generations and the times of events. Any thread. */
static inline uint64_t runtime_wall_ms(const struct henge_runtime *runtime) {
    return wall_ms_of(&runtime->clock);
}

/* The source of nonces of the calling thread, ready for use. */
static inline struct seal_sender *runtime_sender(const struct henge_runtime *runtime,
                                                 struct seal_sender *sender, uint64_t now_ns) {
    if (seal_sender_is_due(sender, now_ns)) {
        seal_sender_renew(sender, now_ns, runtime_wall_ms(runtime));
    }
    return sender;
}

/* A burst is over sooner. */
#define BACKLOG_LEAST_NS (5 * NS_PER_MS)

/* How long io has not caught up with what arrives. */
static inline uint64_t runtime_backlog(const struct henge_runtime *runtime, uint64_t now_ns) {
    const uint64_t since_ns = counter_get(&runtime->backlog_since_ns);
    return since_ns != 0 && since_ns + BACKLOG_LEAST_NS <= now_ns ? now_ns - since_ns : 0;
}

/* Counted by the io thread. */
struct io_node_counters {
    counter packets_received, packets_sent, bytes_received, bytes_sent;
    counter refused[SEAL_REFUSAL_COUNT], misdirected, unprotected, challenges;
    counter dropped_quota, dropped_send, dropped_kernel, unknown_channel;
    counter streams_opened, streams_accepted, streams_failed;
};

struct henge_node {
    /* Set before the threads know the node, and not changed after. */
    struct henge_runtime *runtime;
    uint32_t id;
    uint32_t endpoint;
    uint32_t link; /* the interface of link-local addresses, 0: none */
    struct henge_address bound;
    struct henge_address address;     /* advertised */
    uint8_t boot_id[SEAL_BOOT_BYTES]; /* random, of this start */
    struct networks networks;
    uint64_t random_seed;
    uint64_t first_generation;
    const struct henge_address *former; /* lent while the node is being made */
    uint32_t former_count;

    struct live_status live_status; /* live_status.h: one writer for each field */

    /* Gossip thread. */
    struct gossip_node *gossip;        /* its view and its counters: anyone */
    bool is_attached;                  /* the round of ATTACH is done */
    bool is_detaching;                 /* silent, until the others have forgotten it */
    bool is_detached;                  /* the round of DETACH is done */
    uint64_t wall_due_ns;              /* when to look at the wall clock */
    uint64_t placement_hash;           /* placement_writer.c: as last seen */
    _Atomic bool is_placement_unsaved; /* cleared by its thread */
    struct node_log log;
    struct address_watch address_watch;
    struct fault_detector faults;
    struct conditions conditions;                                        /* `active`: anyone */
    struct down_members down;                                            /* `count`: anyone */
    counter keys_malformed;                                              /* read by anyone */
    struct durations members_publication, ring_publication, convergence; /* read by anyone */
    struct subscriptions *subscriptions;
    struct store_link *store_links; /* one for each struct henge_transfers */
    uint32_t store_instances;
    struct broadcast_subscriber *broadcast_subscribers; /* messengers that get broadcasts */
    struct henge_address named_seeds[HENGE_SEEDS_MAX];  /* the last join's, if they are not those */
    size_t named_seeds_count;                           /* of the configuration */
    _Atomic uint32_t leaves; /* leaves begun; each ends the joins that were called before it */
    /* How joins and leaves end is told by events: gossip_role_outcomes. */
    enum membership_join_state join_reported; /* JOIN_IN_PROGRESS: the program waits for the end */
    uint64_t join_log_ns;                     /* when to log that no seed has accepted the node */
    bool is_leave_open;                       /* the same of a leave */
    bool had_peers;                           /* there were members to tell of the leave */
    /* Views and rings are built from the first reader of the node on: in a process of a thousand
     * nodes few have one. */
    _Atomic bool is_read;

    /* Detector thread. */
    struct detector_node *detector;
    struct durations round_trips; /* read by anyone */
    uint64_t drops_reported;      /* of io.dropped_kernel */

    /* Io thread. */
    struct io_node_counters io;
    struct admission admission;

    /* Made by the first messenger, and there until the node is freed. */
    _Atomic(struct inboxes *) inboxes;

    /* Application threads. */
    struct seed_names *seeds;
    struct node_files files;          /* under its lock; unused without a data_dir */
    _Atomic bool has_topology;        /* a struct henge_topology exists */
    uint32_t topologies_created;      /* owned by the thread that set has_topology */
    _Atomic uint32_t is_maintained;   /* 1: a thread is in henge_node_maintain */
    pthread_mutex_t maintenance_lock; /* between that thread and the maintenance thread */
    _Atomic uint32_t joins;     /* calls of henge_node_join; each supersedes the earlier ones */
    _Atomic bool is_unresolved; /* the last try to join had no address to ask */
    _Atomic(struct unresolved_join *) unresolved_join; /* node_join.c; NULL: there is none */
    _Atomic uint64_t broadcasts_full_ns; /* of the token bucket for them: broadcasts.c */

    _Atomic uint64_t hints[NODE_HINTS_MAX]; /* node_hints.h: name hashes; 0: free */
    _Atomic uint64_t silence_hints[NODE_HINTS_MAX];

    struct evidence evidence; /* any thread */

    uint32_t calls;         /* registry.h, under its lock: that are inside */
    bool is_created;        /* under the same lock: henge_node_create has succeeded */
    _Atomic bool is_ending; /* henge_node_destroy has begun */

    /* Set before the threads know the node; reconfigure.c changes some of it, under the lock of
     * `seeds`. It comes last, so that the fields of each packet are on one page or two. */
    struct henge_config config;
};

/* The node of an id, or NULL. Acquire: pairs with the exchange in id_take (node.c). Without it
 * another thread could find the node before its fields. */
static inline struct henge_node *runtime_node(const struct henge_runtime *runtime, uint32_t id) {
    return atomic_load_explicit(&runtime->nodes[id], memory_order_acquire);
}

/* A join that was called when `leaves` leaves had begun is to end: the node is leaving, is being
 * destroyed, or its runtime stops. Relaxed: nothing is read that was written before these. */
static inline bool node_join_is_cancelled(const struct henge_node *node, uint32_t leaves) {
    return atomic_load_explicit(&node->is_ending, memory_order_relaxed) ||
           atomic_load_explicit(&node->runtime->threads.stop, memory_order_relaxed) != 0 ||
           atomic_load_explicit(&node->leaves, memory_order_relaxed) != leaves;
}

/* Has the gossip thread carry out a call. The caller has entered the node (registry.h). */
static inline enum henge_status node_control(struct henge_node *node, struct control *control) {
    control->node = node;
    return control_run(&node->runtime->controls, control);
}

#endif
