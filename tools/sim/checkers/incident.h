/* tools/sim/checkers/incident.h - the single correlated fault that I20 to I24 judge.
 *
 * Among overlapping faults, a flag or a death can have many legitimate causes. So an incident is
 * only a run's first fault, and must hit a cluster in gossip mode whose members agree. It consists
 * of cuts that start together and last equally long, or of simultaneous crashes. Members may also
 * crash during or after the cuts. Any other fault, start or change of the ring ends the judging.
 * One thread. */
#ifndef TOOLS_SIM_CHECKERS_INCIDENT_H
#define TOOLS_SIM_CHECKERS_INCIDENT_H

#include "tools/sim/engine/sim.h"

enum { INCIDENT_CUTS_MAX = 16 };

enum incident_kind { INCIDENT_AWAITED, INCIDENT_CUT, INCIDENT_CRASH, INCIDENT_UNJUDGED };

struct incident {
    enum incident_kind kind;
    uint32_t hosts;
    struct sim_hosts routers;
    uint64_t begin_ns, end_ns; /* TIME_NEVER: until the network is healed */
    struct sim_action cuts[INCIDENT_CUTS_MAX];
    uint32_t cuts_count;
    uint32_t crashes;

    /* The majority has more than half of the owners, and no cut among its members. */
    bool *is_in_majority; /* by host; false after a crash */
    uint32_t majority_owners;
    bool is_two_way; /* nothing passes between it and the other hosts */
};

/* Returns false if out of memory, after which incident_deinit is still safe. */
bool incident_init(struct incident *incident, uint32_t hosts);
void incident_deinit(struct incident *incident);
/* `is_settled`: all hosts are up and agree. */
void incident_action(struct incident *incident, const struct sim_action *action, uint64_t now_ns,
                     bool is_settled);

static inline uint32_t incident_owners(const struct incident *incident) {
    return incident->hosts - incident->routers.count;
}

static inline bool incident_is_owner(const struct incident *incident, uint32_t host) {
    return !sim_hosts_has(&incident->routers, host);
}

/* Returns whether there is an incident with a majority, and the host belongs to it. */
static inline bool incident_spares(const struct incident *incident, uint32_t host) {
    return (incident->kind == INCIDENT_CUT || incident->kind == INCIDENT_CRASH) &&
           2 * incident->majority_owners > incident_owners(incident) && host != SIM_NOBODY &&
           incident->is_in_majority[host];
}

#endif
