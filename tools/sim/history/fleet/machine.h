/* tools/sim/history/fleet/machine.h - a simulated machine, which runs at most one whole node. */
#ifndef TOOLS_SIM_HISTORY_FLEET_MACHINE_H
#define TOOLS_SIM_HISTORY_FLEET_MACHINE_H

#include "henge/henge.h"

enum { MACHINE_NAME_BYTES = 24, MACHINE_SEEDS_MAX = 3 };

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
    /* The settings of its next process. */
    char name[MACHINE_NAME_BYTES];
    const char *label, *role, *zone;
    uint32_t weight;
    uint32_t vnodes;                 /* 0: the fleet's */
    char data_dir[HENGE_PATH_BYTES]; /* "": it has none */
    const char *wrong_data_dir;      /* what its node is given instead, or NULL */
    int64_t clock_error_ms;          /* of its wall clock; it may change at any time */

    /* The other fields are written only by fleet.c. */
    struct machine_seeds seeds;
    enum machine_state state;
    uint32_t host; /* its address in the network */
    uint32_t side; /* machines on different sides cannot reach each other */
    struct fleet *fleet;
    struct henge_runtime *runtime;
    struct henge_node *node;
    struct henge_reader *reader;
    struct app_loop *loop;
    void *application; /* what struct fleet_application has started */
    uint64_t started_ns, due_ns, maintain_ns;
    uint64_t owners_digest; /* at the last maintenance */
};

#endif
