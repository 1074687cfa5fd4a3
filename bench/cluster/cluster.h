/* bench/cluster/cluster.h - the parts of bench_cluster: a cluster of full nodes, and phases that do
 * something to it and measure what follows.
 *
 *     command/      main, whose opening comment explains the results, and the command line
 *     nodes.c       starts and stops nodes; sums over nodes
 *     crew.c        a thread pool for the calls that block
 *     descriptors.c fits the file descriptors under the limit
 *     state.c       the shared state, and failure reporting
 *     in_process.c  nodes of runtimes in this process
 *     processes.c   a henged for each node
 *     watch.c       what the main thread does while it waits: events and samples
 *     agreement.c   whether the nodes agree, and if not, why
 *     machine.c     CPU and memory, as the kernel counts them
 *     clock_mode.c  --clock, which selects real time or slowed_clock.c
 *     bootstrap.c   forms the cluster
 *     phases.c      idle, flood, restart, kill, churn
 *     spread.c      update, crash, hint, join: when does each node hear of it?
 *     single.c      one more node in a process of its own (single_node.c)
 *     routers.c     two more nodes that give hints
 *     loss.c        lost packets
 *     bind.c        this host's address for --bind
 *     ranks/        one run on several hosts, with MPI
 *     busy.c        other programs that take CPU time
 *     scenario/     --scenario, which replaces the phases
 *     engine/       the user's servers and client in a scenario
 *     saturation.c  detects that the CPUs limit the run
 *     suspension.c  detects that the run was suspended
 *     rows.c        collects the measurements
 *     results/      sweeps, comparisons and the output formats
 *
 * The main thread runs the phases and watches; the crew makes the calls that block. */
#ifndef BENCH_CLUSTER_CLUSTER_H
#define BENCH_CLUSTER_CLUSTER_H

#include "bench/common/report.h"
#include "henge/henge.h"
#include "bench/common/daemons.h"
#include <pthread.h>
#include <stddef.h>
#include <stdint.h>

#define ANNOTATION_KEY "bench" /* the metadata key that an update changes */

enum {
    PHASES = 10,  /* after the bootstrap, in the order of command/cluster.c */
    DRAIN_S = 15, /* until the gossip about a change has drained; at most --idle */
    PHASE_SINGLE = 1,
    PHASE_CHURN = 7,
    PROGRESS_S = 10, /* between progress lines in a log */
    NODES_MAX = 10000,
    PROCESSES_MAX = 1000,
    RUNTIMES_MAX = 64,
    RANKS_MAX = 256,
    BUSY_MAX = 256,
    ROWS_MAX = 192,
    ROW_NAME_BYTES = 48,
    TURNS_MAX = 16, /* of the phases crash and join */
    SPARE = 16,     /* nodes beyond N that may join */
    FLAGS_MAX = 24, /* of those that DAEMON_FLAGS_MAX leaves */
    FLAG_BYTES = 256
};

enum clock_mode { CLOCK_MODE_REAL, CLOCK_MODE_SLOWED, CLOCK_MODE_SLOWED_BOOTSTRAP, CLOCK_MODES };

/* The command line; options.c says what each is for. */
struct options {
    uint32_t nodes, runtimes, changes, restart_s, churn_s, idle_s, limit_s, updates, crashes, busy;
    double churn_per_s, loss_percent;
    bool has_seed_runtime; /* the first of the runtimes has only the first node */
    bool has_processes;    /* every node is a henged */
    bool has_readers;      /* every node is read, so every node has a view and a ring */
    bool has_phase[PHASES];
    enum clock_mode clock;
    const char *scenario; /* NULL: run the phases */
    uint32_t seed;        /* 0: the scenario's */
    uint32_t outside;
    const char *outside_dir;
    const char *engine, *client; /* shell commands, or NULL */
    uint32_t servers;            /* the last of `nodes`, which run `engine` */
    const char *bind;            /* NULL: loopback, with ports that the kernel chooses */
    uint32_t port;               /* of slot 0, with `bind` */
    struct henge_config config;
    void (*configure)(uint32_t slot, struct henge_config *config); /* per node; may be NULL */
    char flags[FLAGS_MAX][FLAG_BYTES]; /* what was set in it, as henged takes it */
    uint32_t flags_count;
};

struct control_client;
struct resource;
struct sites;

/* A slot for one member, whose node may end and start again. The crew does that; the main thread
 * only looks. */
struct node {
    pthread_mutex_t lock; /* of all that follows */
    bool is_up;
    struct henge_address address; /* kept for the next start; no family: any port */
    /* In this process: */
    struct henge_node *node;
    struct henge_reader *reader;
    struct henge_events *events;
    /* As a process: */
    struct daemon daemon;
    _Atomic pid_t pid;           /* of the daemon, for readers of /proc: needs no lock */
    struct control_client *feed; /* its events, those of feed_mask */
    uint32_t feed_mask;
    /* As a server of --engine, which only the main thread starts: */
    uint64_t server_started_ms; /* on the wall clock; 0 while it is not running */
};

/* What the nodes run in. A caller with a slot holds its lock, unless it says otherwise.
 * Calls on a slot, except for stats and ring_members, are made inside descriptors_call. */
struct kind {
    bool (*open)(void);
    void (*close)(void); /* ends all nodes without a leave */
    /* Starts a node under the slot's name and former address. Takes the lock. */
    bool (*begin)(uint32_t slot);
    /* These two block, without the lock: only the caller could end this node. */
    enum henge_status (*join)(uint32_t slot, const char *const *seeds, size_t count,
                              uint32_t timeout_ms);
    bool (*leave)(uint32_t slot, uint32_t timeout_ms);
    void (*end)(uint32_t slot);
    bool (*stats)(uint32_t slot, struct henge_stats *stats_out);
    bool (*annotate)(uint32_t slot, const char *value);
    size_t (*ring_members)(uint32_t slot);
    bool (*subscribe)(uint32_t slot, uint32_t mask);
    void (*unsubscribe)(uint32_t slot);
    bool (*event_next)(uint32_t slot, struct henge_event *event_out);
    /* Optional: passes the events that event_next cannot read to events_deliver. */
    void (*fetch_events)(void);
    /* How often the main thread looks where it waits for a moment, and takes samples there, and
     * where time only passes (0: never). */
    uint32_t turn_ms, sample_ms, rest_sample_ms;
    double memory_goal_kib; /* per node; 0: none */
};
extern const struct kind in_process, processes;

enum sampled {
    AGREED, /* share of the nodes that are up */
    CPU,    /* of all nodes, in CPUs */
    UP,     /* nodes */
    RESIDENT_KIB,
    ALLOCATED_KIB,     /* 0 where nodes are processes */
    ALLOCATED_TAG_KIB, /* and by the following tags */
    SAMPLED = ALLOCATED_TAG_KIB + HENGE_MEMORY_TAG_COUNT
};

struct sample {
    double at_s, values[SAMPLED];
};

/* The one cluster of this program. */
extern struct cluster {
    const struct kind *kind;
    struct options options;
    struct node *nodes;
    uint32_t slots;              /* N and the spare ones */
    _Atomic uint32_t up;         /* nodes that live */
    _Atomic uint32_t joins_late; /* joins that were not done in time */
    bool is_whole;               /* the bootstrap is done: joiners ask both seeds */
    bool has_failed;             /* something did not happen in time */
    bool is_terminal;            /* progress overwrites one line of stderr */
    struct sample *samples;      /* the timeline */
    size_t samples_count;
    const char *phase_names[1 + PHASES];
    double phase_begins_s[1 + PHASES];
    double phase_limited_s[1 + PHASES]; /* for how long the CPUs were saturated */
    double phase_suspended_s[1 + PHASES];
    uint32_t phases_count;
    bool is_in_phase;
    json_t *skipped;                        /* phase -> reason; NULL: none */
    uint64_t started_ms;                    /* wall clock */
    uint32_t rank, ranks, ranks_on_machine; /* 0, 1 and 1 without MPI */
    char host[sizeof("255.255.255.255")];   /* the IP address that --bind selects, or empty */
    double (*sum_over_ranks)(const struct resource *resource); /* NULL: count only this rank */
} cluster;

/* options.c: -1: go on; else the exit code. */
int options_parse(int count, char **arguments);

/* state.c */
/* The number of nodes that are not the user's servers. They come first. */
uint32_t own_nodes(void);
/* Each rank has a contiguous block of slots, and rank 0 also has the spare ones. */
uint32_t rank_of(uint32_t slot);
uint32_t rank_first_slot(uint32_t rank);
uint32_t nodes_per_rank(void); /* those of rank 0; others may have one fewer */
/* Where a member without a slot listens. Returns `text`. */
const char *extra_member_bind(char text[HENGE_ADDRESS_TEXT_BYTES]);
uint32_t runtime_of(uint32_t slot);
/* The number of runtimes that the nodes are spread over evenly. */
uint32_t runtimes_shared(void);
void node_name(uint32_t slot, char name[HENGE_NAME_BYTES]);
/* Where the slot's next node listens: the former address, or any port. Returns `text`. */
const char *node_bind(uint32_t slot, char text[HENGE_ADDRESS_TEXT_BYTES]);
/* Says on stderr what went wrong. Always false. */
bool complain(const char *what, uint32_t number, const char *reason);
/* The same, and the run has failed. */
void fail(const char *what, const char *reason);
/* Reports, on stderr and in the results, that a selected phase does not run. */
void phase_skip(const char *name, const char *reason);

/* bind.c: sets cluster.host. False, with the reason on stderr. */
bool bind_resolve(void);

/* ranks/. Without a launcher, there is one rank and MPI is not loaded. */
bool ranks_open(char **arguments); /* false, with the reason on stderr */
/* All that a rank other than 0 does. `parse` is like options_parse. Returns the exit code. */
int ranks_serve(int (*parse)(int count, char **arguments), int count, char **arguments);
const struct sites *ranks_sites(void);
void ranks_add_rows(void);
void ranks_close(void);

/* crew.c */
bool crew_open(void);
/* Starts the jobs of crew_run and returns immediately. */
void crew_start(bool (*job)(uint32_t slot), uint32_t first, uint32_t count, double over_s);
bool crew_is_done(void);
bool crew_has_failed(void); /* call it once the crew is done */

/* descriptors.c */
/* The fewest runtimes among which the nodes' descriptors fit. */
uint32_t descriptors_runtimes_needed(void);
bool descriptors_open(void); /* false, with the reason on stderr */
/* Runs `job` on a thread that has the descriptors of the slot's runtime, and returns its result.
 * Slot r belongs to runtime r, so a runtime's number may be passed too. */
bool descriptors_call(bool (*job)(uint32_t slot), uint32_t slot);
/* The thread has a small stack, and shares the caller's descriptors. */
bool detached_thread_start(void *(*run)(void *), void *argument);

/* nodes.c. False, with the reason on stderr. */
bool nodes_check(void); /* instead of nodes_open: only checks that the nodes could start */
bool nodes_open(void);
void nodes_close(void);
/* Starts a node under the slot's name and former address, and joins. Blocks. */
bool node_start(uint32_t slot);
/* The same in two steps, of which the second does not wait for the join to complete. */
bool node_start_alone(uint32_t slot);
bool node_join_async(uint32_t slot);
/* Ends a node: without a word, as a crash does, or with a leave. Blocks. */
void node_stop(uint32_t slot, bool is_leaving);
/* False: the node is down, or the crew is at it. */
bool node_stats(uint32_t slot, struct henge_stats *stats_out);

/* Adds `sign` times the ring version of each of the first `count` nodes. Call it twice to see how
 * many rings each has published between two moments. */
void add_ring_versions(double *versions, uint32_t count, double sign);

/* Sums over nodes, those that have ended included. */
struct totals {
    uint64_t packets_sent, bytes_sent;
    uint64_t packets_dropped_quota, packets_dropped_send, packets_dropped_kernel;
    uint64_t accusations, verdicts;
    uint64_t wakes; /* this and the memory: of the runtimes that live */
    double memory_kib[HENGE_MEMORY_TAG_COUNT];
};
struct totals totals_now(void);
/* What the runtimes of this process have allocated; quicker than all totals. */
void totals_memory(double kib[HENGE_MEMORY_TAG_COUNT]);
extern const char *const memory_tag_names[HENGE_MEMORY_TAG_COUNT];
double memory_sum(const double kib[HENGE_MEMORY_TAG_COUNT]);

/* agreement.c */
/* Every node that is up holds exactly those as ALIVE, nobody as SUSPECT, and all have the same
 * fingerprints: of members, or of members and ring. A ring follows its members by
 * publish.window_ms. The crew must be done. */
enum agreement { MEMBERS, RINGS };
bool nodes_agree(enum agreement on);
/* The share of the nodes that have the majority's view. */
double agreed_share(void);
/* Fails the run because the nodes have not agreed within limit_s, and says what is missing. */
void agreement_fail(const char *what);

/* watch.c */
void watch_open(void);
double now_s(void);                 /* since watch_open */
uint64_t watch_begin_ns(void);      /* the monotonic clock at watch_open */
void phase_begin(const char *name); /* ends the previous one */
/* The same, and progress lines show how much of its length has passed. */
void phase_begin_timed(const char *name, double length_s);
void phase_end(void);
/* Every node tells events of the mask to `hear`, until events_ignore. `observer` is the slot of the
 * node that tells it. */
void events_hear(uint32_t mask, void *context,
                 void (*hear)(void *context, uint32_t observer, const struct henge_event *event));
void events_ignore(void);
void events_deliver(uint32_t observer, const struct henge_event *event);
/* Reads the queued events now. For a rank that does not watch. */
void events_drain(void *context,
                  void (*hear)(void *context, uint32_t observer, const struct henge_event *event));
uint64_t events_lost(void);
/* One turn of watching: a short sleep, now and then events and a sample. watch_rest is for times
 * when only time passes, or events tell the moment. */
void watch_turn(void);
void watch_rest(void);
void watch_without_sample(uint32_t pause_ms);
void wait_s(double seconds);
/* Does `job` for slots first .. first + count - 1, evenly over `over_s` seconds (0: as fast as can
 * be), in the threads of the crew, while the main thread watches. False if a job failed. */
bool crew_run(bool (*job)(uint32_t slot), uint32_t first, uint32_t count, double over_s);

/* What the nodes use between two moments. */
struct usage {
    double begin_s, seconds, cpu_s;
    struct totals totals; /* memory: at the second moment */
};
struct usage usage_begin(void);
void usage_end(struct usage *usage);

/* Waits for nodes_agree. False, with a complaint, if that takes longer than limit_s. */
bool wait_agreed(const char *what, enum agreement on);
/* Waits for the rings to agree, and returns the time since `begin_s`, or NAN if they do not. */
double time_to_agree_s(const char *what, double begin_s);

/* rows.c */
/* Rows of the table; a goal is an upper bound. Names are copied. On the slowed clock, a unit of
 * time is marked as slowed, except by row_real, which is for CPU time and wall time.
 * NAN stands for an event that did not happen in time, and omits the row. */
void row_real(const char *name, double value, const char *unit);
void row(const char *name, double value, const char *unit);
void row_goal(const char *name, double value, const char *unit, double goal);
void row_samples(const char *name, double *samples, size_t count, const char *unit, double goal);
/* Adds the delays with which the nodes saw one change. */
void distribution_add(const char *name, const double *sorted_ms, size_t count);
json_t *rows_json(void);

/* Phases; they measure, and add rows. */
bool bootstrap(void);
void phase_idle(void);
void phase_restart(void);
void phase_kill(void);
void phase_churn(void);
void phase_update(void);
void phase_crash(void);
void phase_join(void);
void phase_single(void);
void phase_hint(void);
void phase_flood(void);

/* routers.c. Errors fail the run. Call routers_close even if routers_open returns false. */
bool routers_open(void);
void routers_close(void);
/* Each router connects to this node, and gives a hint when the connection is closed or reset. */
void routers_connect(uint32_t slot);
void routers_disconnect(void);
/* One router gives a million hints a second about the first `members` nodes. Returns how many. */
uint64_t routers_flood(uint32_t members, uint32_t seconds);
uint64_t routers_bytes_sent(void);

/* loss.c: where the options ask for loss, a network of this process's own, to be made before any
 * thread; and the loss. False, with the reason on stderr. */
bool loss_prepare(void);
bool loss_begin(void);

/* busy.c: the processes that --busy asks for, to be made before any thread; and their start. False,
 * with the reason on stderr. */
bool busy_prepare(void);
bool busy_begin(void);

/* machine.c */
enum memory_metric {
    RESIDENT,
    RESIDENT_MOST,
    RESIDENT_EXACT, /* counted page by page, which takes longer */
    PRIVATE_DIRTY,  /* no other process has these; this one has written to them */
    PRIVATE_CLEAN,
    SHARE /* a page that n processes have counts as 1/n */
};
double process_memory_kib(pid_t pid, enum memory_metric what);
/* Of all processes that hold nodes. */
double memory_kib(enum memory_metric what);
/* CPU of the nodes so far, those that have ended included, without the main thread, which only
 * measures; and of their live threads of this name. */
uint64_t cpu_ns(void);
uint64_t threads_cpu_ns(const char *name);
double machine_busy_s(void); /* CPU of all programs so far */
double machine_cpus(void);
bool any_rank_is_saturated(void);  /* see saturation_sample */
double longest_suspension_s(void); /* of any rank: see suspension_take_s */
/* The memory that all processes may still take, and that ulimit -v and -d leave to this one.
 * Infinite if unknown or unlimited. */
double machine_free_kib(void);
double process_free_kib(void);

/* What the functions above sum over all ranks, or over their machines. */
struct resource {
    enum {
        RESOURCE_MEMORY_KIB,
        RESOURCE_CPU_NS,
        RESOURCE_THREADS_CPU_NS,
        RESOURCE_SATURATION,
        RESOURCE_SUSPENDED_S,    /* the maximum instead of the sum */
        RESOURCE_MACHINE_BUSY_S, /* from here on, each machine counts once */
        RESOURCE_MACHINE_CPUS
    } kind;
    enum memory_metric memory;
    char thread[16];
};
double resource_read(const struct resource *resource); /* of this rank alone */

#endif
