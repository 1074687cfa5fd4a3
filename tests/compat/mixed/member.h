/* tests/compat/mixed/member.h - an application with one node, which reports what it sees to
 * impact.h. One thread. */
#ifndef TESTS_COMPAT_MIXED_MEMBER_H
#define TESTS_COMPAT_MIXED_MEMBER_H

#include "tests/compat/mixed/updates.h"
#include "tools/sim/engine/sim.h"
#include "tools/sim/fleet/fleet.h"
#include "tools/sim/impact/impact.h"

/* What all members share. */
struct mixed_world {
    struct fleet fleet;
    const struct sim_settings *settings;
    struct impact *impact;
    struct updates updates;
    uint64_t now_ns;                    /* since the start of the scenario */
    uint64_t started_ms[SIM_HOSTS_MAX]; /* wall clock; the lowest generation of each process */
};

struct mixed_member {
    struct machine machine;
    struct henge_events *events;
    uint64_t ring_version;
    uint32_t absences;
    uint32_t update;                        /* the last one that this process has made, or 0 */
    uint64_t alive[SIM_HOSTS_MAX / 64 + 1]; /* the members that it would send requests to */
};

/* Joins through host `through`, unless that is negative. */
void mixed_member_start(struct mixed_member *member, struct mixed_world *world, int64_t through);
/* Exits without leaving. Does nothing if the member is down. */
void mixed_member_stop(struct mixed_member *member, struct mixed_world *world,
                       enum machine_state state);
void mixed_member_poll(struct mixed_member *member, struct mixed_world *world);
/* Changes its metadata, and expects every other running member to see that. */
void mixed_member_update(struct mixed_member *member, struct mixed_world *world);
/* Returns whether its view has the subject's current process, alive and with its last update. */
bool mixed_member_is_current(const struct mixed_member *member, const struct mixed_member *subject,
                             const struct mixed_world *world);
void mixed_member_hint(struct mixed_member *member, uint32_t subject);

#endif
