/* tools/sim/fleet/fleet.h - machines that run whole nodes, in simulated time and on a simulated
 * network.
 *
 * Unlike tools/sim/engine, which runs only the protocol, each machine has a runtime of the library.
 * So its health conditions and the files in its data directory are the real ones. The fleet judges
 * nothing: a driver injects the faults, and decides what is wrong. Everything is a function of the
 * seed, and a call that fails ends the program. One thread. */
#ifndef TOOLS_SIM_FLEET_FLEET_H
#define TOOLS_SIM_FLEET_FLEET_H

#include "services/simulation/network.h"
#include "tools/sim/fleet/library.h"
#include <stdio.h>

enum { MACHINE_NAME_BYTES = 24, MACHINE_SEEDS_MAX = 3 };

/* Calls henge_NAME in the machine's release. */
#define MACHINE_CALL(machine, name) LIBRARY_FUNCTION((machine)->library, name)

enum machine_state {
    MACHINE_OFF,  /* silent */
    MACHINE_IDLE, /* has no process, and reports its closed port */
    MACHINE_RUNNING,
    MACHINE_SUSPENDED /* silent, but its process will continue */
};

struct machine_seeds {
    uint32_t count;
    uint32_t hosts[MACHINE_SEEDS_MAX];
};

struct machine {
    /* What the driver chooses for its next process. */
    char name[MACHINE_NAME_BYTES];
    char data_dir[HENGE_PATH_BYTES]; /* "": it has none */
    struct machine_seeds seeds;
    void *library;                           /* see library.h */
    const struct henge_allocator *allocator; /* may be null */
    /* These may change at any time. */
    int64_t clock_error_ms; /* of its wall clock */
    void *application;

    /* The other fields are written only by fleet.c. */
    enum machine_state state;
    uint32_t host; /* its address in the network */
    uint32_t side; /* machines on different sides cannot reach each other */
    struct fleet *fleet;
    struct henge_runtime *runtime; /* null without a process, like the next two */
    struct henge_node *node;
    struct henge_reader *reader;
    struct app_loop *loop;
    uint64_t started_ns, due_ns;
};

enum fleet_kind {
    /* Each machine has a runtime, and fleet_run skips from one deadline to the next. */
    FLEET_EVENT_DRIVEN,
    /* The same, but the driver sets the time and polls the machines. A blocking call on one of them
     * runs the timers of all, although only `current` receives anything. */
    FLEET_POLLED,
    /* All nodes are in one runtime, which the driver polls. They share the tables of equal rings,
     * so there can be thousands, but their network is the memory transport, and has no faults. */
    FLEET_ONE_RUNTIME
};

struct fleet_options {
    enum fleet_kind kind;
    uint32_t hosts;        /* the most addresses that are ever used */
    uint32_t window_bytes; /* of a stream; 0: 64 KiB */
    uint64_t seed;
    /* What all nodes of this build have in common, for machine_configure and the one runtime. */
    const struct henge_config *config;

    /* The rest is optional. */
    void (*log)(const struct machine *machine, const char *line);
    enum henge_log_level log_level;
    /* Adds the driver's faults to a link. It must call simnet_links_changed when they change. */
    void (*degrade)(uint32_t from, uint32_t to, struct simnet_link *link);
    /* Runs the application after fleet_run has polled its runtime. Returns when it is due again. */
    uint64_t (*poll)(struct machine *machine);
    /* Closes the application, at the start of machine_stop. */
    void (*stop)(struct machine *machine);
    /* Runs the clients, which are on no machine. Returns when they are due again. */
    uint64_t (*tick)(struct fleet *fleet);
};

/* The state of all links that are up. All zero: they take a millisecond, and lose nothing. */
struct link_quality {
    uint32_t loss_percent; /* of the datagrams */
    /* Of each machine's link, in each direction. Datagrams and streams share its queue. */
    uint32_t bytes_per_s;
    /* Holds up what spreads updates, but neither probes nor the messages between stores. */
    uint32_t gossip_delay_ms;
};

struct fleet {
    struct fleet_options options;
    struct henge_config config;
    struct link_quality links;     /* may change at any time */
    const struct machine *current; /* whose process is executing */
    struct simnet *network;        /* null with one runtime */
    struct henge_runtime *runtime; /* null without that */
    uint64_t now_ns, tick_ns;
    uint64_t trace_hash; /* of which node ran when */
    uint64_t starts;
    uint32_t processes_count;
    struct machine **processes; /* running or suspended, oldest first */
    struct machine **residents; /* by host; null: it is not in use */
};

/* The time starts at one second. */
void fleet_init(struct fleet *fleet, const struct fleet_options *options);
/* Stops the remaining processes. */
void fleet_deinit(struct fleet *fleet);
void fleet_run(struct fleet *fleet, uint64_t duration_ns);
void fleet_set_time(struct fleet *fleet, uint64_t now_ns);
/* Sets the time, and polls the one runtime once. Returns when that is due again. */
uint64_t fleet_poll(struct fleet *fleet, uint64_t now_ns);
/* What a correct wall clock shows. */
uint64_t fleet_wall_ms(const struct fleet *fleet);
/* Writes the time since the start, as in "27:03:59.250". */
void fleet_print_time(const struct fleet *fleet, FILE *out);
struct simnet_link fleet_link(const struct fleet *fleet, uint32_t from, uint32_t to);

/* Gives a machine without a process this address, which is not in use. */
void machine_connect(struct fleet *fleet, struct machine *machine, uint32_t host);
void machine_set_side(struct machine *machine, uint32_t side);
/* Returns the machine whose process answers `from` at a member's address, or null. */
struct machine *machine_reach(const struct machine *from, const struct henge_address *address);

/* Adds the machine's name, address, data_dir and seeds to `config`. */
void machine_configure(const struct machine *machine, struct henge_config *config);
/* Starts a process with a node, which has not joined yet. */
void machine_start(struct machine *machine, const struct henge_config *config);
/* Begins the join through the configured seeds, or else through that host. */
void machine_join(struct machine *machine);
void machine_join_through(struct machine *machine, uint32_t host);
/* Ends the process without a leave. `state` is MACHINE_IDLE or MACHINE_OFF. */
void machine_stop(struct machine *machine, enum machine_state state);
void machine_suspend(struct machine *machine, bool is_suspended);
/* Makes the process the executing one, and polls its runtime until that is idle, or `rounds` times.
 * Returns when the runtime's timers are due again. */
uint64_t machine_poll(struct machine *machine, uint32_t rounds);
/* Returns the running node for calls that may block, until the next call of this header. */
struct henge_node *machine_node(struct machine *machine);

#endif
