/* tools/sim/history/fleet/fleet.h - machines that run whole nodes, in simulated time and on a
 * simulated network.
 *
 * Unlike the engine (engine/sim.h), which runs only the protocol, each machine has a runtime of the
 * library. So its health conditions and the files in its data directory are the real ones. Time
 * skips from one deadline to the next, and everything is a function of the seed. One thread. */
#ifndef TOOLS_SIM_HISTORY_FLEET_FLEET_H
#define TOOLS_SIM_HISTORY_FLEET_FLEET_H

#include "tools/sim/history/fleet/machine.h"
#include <stdio.h>

enum { FLEET_HOSTS_MAX = 4096, FLEET_PROCESSES_MAX = 128 };

/* An application that runs in every process, next to the node. */
struct fleet_application {
    void *context;
    /* Called before the node joins. Returns the machine's `application`. */
    void *(*start)(void *context, struct machine *machine);
    /* Called after each poll of the runtime. Returns when the process is due again. */
    uint64_t (*poll)(struct machine *machine);
    void (*stop)(struct machine *machine);
    /* Runs the clients, which are on no machine. Returns when they are due again. */
    uint64_t (*tick)(void *context);
};

/* The state of all links that are up. All zero: they are fast, and lose nothing. */
struct link_quality {
    uint32_t loss_percent; /* of the datagrams */
    /* Of each machine's link, in each direction. Datagrams and streams share its queue. */
    uint32_t bytes_per_s;
    /* Holds up what spreads updates, but neither probes nor the messages between stores. */
    uint32_t gossip_delay_ms;
};

struct fleet {
    struct fleet_application application; /* all zero: there is none. Set it before any start. */
    uint64_t tick_ns;
    struct henge_config config; /* what all nodes have in common */
    FILE *log;                  /* receives the nodes' logs; may be NULL */
    struct simnet *network;
    uint64_t seed, now_ns;
    uint64_t trace_hash; /* of which node ran when */
    uint64_t starts, polls;
    struct link_quality links; /* may change at any time */
    uint32_t hosts_count, processes_count;
    struct machine *residents[FLEET_HOSTS_MAX];     /* by host; NULL: it was given up */
    struct machine *processes[FLEET_PROCESSES_MAX]; /* running or suspended */
};

void fleet_init(struct fleet *fleet, const struct henge_config *config, uint64_t seed, FILE *log);
/* Ends the remaining processes. */
void fleet_deinit(struct fleet *fleet);
void fleet_run(struct fleet *fleet, uint64_t duration_ns);
/* Writes the time since the start, as in "27:03:59.250". */
void fleet_print_time(const struct fleet *fleet, FILE *out);

/* Gives a machine without a process an address that has never been used. */
void machine_connect(struct fleet *fleet, struct machine *machine);
void machine_set_side(struct machine *machine, uint32_t side);
/* Returns the machine whose process answers `from` at a member's address, or NULL. */
struct machine *machine_reach(const struct machine *from, const struct henge_address *address);
/* A running node reloads them, as if a name in DNS had changed. */
void machine_set_seeds(struct machine *machine, const struct machine_seeds *seeds);
/* Starts a node as henged does: it loads its files, and joins through its seeds. */
void machine_start(struct machine *machine);
/* Ends the process without a leave. `state` is MACHINE_IDLE or MACHINE_OFF. */
void machine_stop(struct machine *machine, enum machine_state state);
void machine_suspend(struct machine *machine, bool is_suspended);
/* Brings the files in the data directory of a running node up to date. */
void machine_save(struct machine *machine);
/* Returns the running node for calls that may block, until the next call of this header. */
struct henge_node *machine_node(struct machine *machine);

#endif
