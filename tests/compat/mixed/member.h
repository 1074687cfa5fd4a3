/* tests/compat/mixed/member.h - an application with one node, which reports what it sees to
 * impact.h. One thread. */
#ifndef TESTS_COMPAT_MIXED_MEMBER_H
#define TESTS_COMPAT_MIXED_MEMBER_H

#include "services/simulation/network.h"
#include "tests/compat/mixed/library.h"
#include "tools/sim/engine/sim.h"
#include "tools/sim/impact/impact.h"

/* What all members share. */
struct mixed_world {
    const struct sim_settings *settings;
    struct simnet *network;
    struct impact *impact;
    uint64_t now_ns;
    uint64_t started_ms[SIM_HOSTS_MAX]; /* wall clock; the lowest generation of each process */
};

struct mixed_member {
    const struct library *library;
    uint32_t number;
    struct henge_runtime *runtime; /* NULL while it is down */
    struct henge_node *node;
    struct henge_reader *reader;
    struct henge_events *events;
    uint64_t ring_version;
    uint32_t absences;
    uint64_t alive[SIM_HOSTS_MAX / 64 + 1]; /* the members that it would send requests to */
};

/* Joins through host `through`, unless that is negative. */
void mixed_member_start(struct mixed_member *member, struct mixed_world *world, int64_t through);
/* Exits without leaving. Does nothing if the member is down. */
void mixed_member_stop(struct mixed_member *member);
/* Returns when to poll again. */
uint64_t mixed_member_poll(struct mixed_member *member, const struct mixed_world *world);
void mixed_member_hint(const struct mixed_member *member, uint32_t subject);

#endif
