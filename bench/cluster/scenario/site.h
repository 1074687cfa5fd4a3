/* bench/cluster/scenario/site.h - how a scenario reaches the nodes, apart from struct kind.
 *
 * A site is a process that hosts nodes. The runner sends every command to every site, and collects
 * what their nodes have observed. Both are fixed-size records without pointers, so they can cross
 * process boundaries. A scenario's host number is the benchmark's slot. Main thread only. */
#ifndef BENCH_CLUSTER_SCENARIO_SITE_H
#define BENCH_CLUSTER_SCENARIO_SITE_H

#include "tools/sim/engine/sim.h"

enum site_command_kind {
    SITE_OBSERVE,      /* start recording observations */
    SITE_HOST_UP,      /* `host` runs a node at `address` */
    SITE_PROCESS_DOWN, /* the node of `host` stops running, ahead of its destruction */
    SITE_MACHINE_DOWN, /* the same, and its closed ports are not reported to senders */
    SITE_FAULT_BEGIN,  /* `action` is a fault or a heal, and `number` identifies it */
    SITE_FAULT_END,
    SITE_HINT /* `host` hints that `subject` has failed */
};

struct site_command {
    enum site_command_kind kind;
    uint32_t host, subject, number;
    struct henge_address address;
    struct sim_action action;
};

enum observation_kind {
    OBSERVED_MEMBER, /* a change of `subject` in the member table */
    OBSERVED_PATH,   /* the host has found `subject` unreachable, or reachable again */
    /* A ring is sent as its differences from the host's previous one, followed by RING, or by START
     * if the node is new. Initially, each host's ring has all of the scenario's owners. */
    OBSERVED_OWNER_ADDED,
    OBSERVED_OWNER_REMOVED,
    OBSERVED_RING,
    OBSERVED_START,
    OBSERVED_ABSENCE,
    OBSERVED_LEAVE_ENDED,
    OBSERVED_OVERFLOW /* a datagram was dropped because too many were being delayed */
};

struct observation {
    uint64_t at_ns;      /* now_s() of the site, in nanoseconds */
    uint64_t generation; /* MEMBER, START: the subject's */
    uint16_t host, subject;
    uint8_t kind;    /* enum observation_kind */
    uint8_t status;  /* MEMBER: as in henge_member */
    uint8_t state;   /* MEMBER, PATH: enum slot_state */
    uint8_t changes; /* MEMBER: enum detection_change */
    bool is_verdict; /* MEMBER: the host itself has declared the subject dead */
};

struct sites {
    /* The commands have taken effect on return. */
    void (*apply)(const struct site_command *commands, size_t count);
    /* Takes the oldest observations, in the order of their times, and returns how many. */
    size_t (*drain)(struct observation *observations_out, size_t capacity);
};

/* The nodes of this process. */
extern const struct sites local_site;

#endif
