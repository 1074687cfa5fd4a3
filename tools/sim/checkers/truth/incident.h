/* tools/sim/checkers/truth/incident.h - the faults that I20 to I29 judge, and whom they have
 * spared.
 *
 * An incident is everything that happens between two moments at which the cluster is settled: any
 * sequence of cuts, crashes, restarts, leaves, new members and evictions. A host is spared if it
 * has been in the majority (sides.h) throughout the incident. A quick restart does not end that.
 * The majority has more than half of the owners, including those that are down, and its members
 * reach each other directly. A cut is complete if no packet passes between its sides, and leaky if
 * some member still reaches both. A network is quiet if it loses no packets, and delays them by at
 * most 5 ms.
 *
 * Judging starts once a cluster in gossip mode has formed. It ends for good with a fault that gives
 * a death other legitimate causes, such as a pause or heavy loss, with an installed ring, or with
 * an eviction by a node outside the majority. One thread. */
#ifndef TOOLS_SIM_CHECKERS_TRUTH_INCIDENT_H
#define TOOLS_SIM_CHECKERS_TRUTH_INCIDENT_H

#include "tools/sim/checkers/truth/watch.h"

enum {
    INCIDENT_NOTICE_PERIODS = 15, /* and at least as many seconds; see sides.notice_ns */
    INCIDENT_SPREAD_PERIODS = 5,  /* after which a whole side knows of a join or a death */
    INCIDENT_RESTART_PERIODS = 2  /* a quick restart, from the exit to having joined again */
};

/* One event may consist of many actions, so these inputs take effect once their instant is over. */
void incident_action(struct watch *watch, const struct sim_action *action);
/* The host has started or rejoined, or else has exited or left. */
void incident_running(struct watch *watch, uint32_t host, bool is_running);
/* The host holds the subject's latest process in this status. */
void incident_sight(struct watch *watch, uint32_t host, uint32_t subject, uint8_t status);
/* Call this whenever the time has passed due_ns. */
void incident_catch_up(struct watch *watch);

static inline void watch_advance(struct watch *watch, uint64_t now_ns) {
    watch->now_ns = now_ns;
    if (watch->incidents.due_ns < now_ns) {
        incident_catch_up(watch);
    }
}

/* Returns whether the host runs, has joined, and has not been evicted. */
bool incident_is_member(const struct watch *watch, uint32_t host);
/* Returns whether the host, which may be SIM_NOBODY, is spared and has joined. */
bool incident_spares(const struct watch *watch, uint32_t host);
/* Returns whether there were cuts, but for too short a time to kill a member. */
bool incident_is_short(const struct watch *watch);
/* Returns whether all cuts, if any, were complete and lasted longer than this. */
bool incident_is_clear(const struct watch *watch, uint64_t length_ns);
/* Returns how long ago the incident's last cut ended; 0 if one is in effect, or there was none. */
uint64_t incident_healed_for_ns(const struct watch *watch);

#endif
