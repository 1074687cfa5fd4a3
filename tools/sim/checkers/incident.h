/* tools/sim/checkers/incident.h - the faults that I20 to I29 judge, and whom they have spared.
 *
 * An incident is everything that happens between two moments at which the cluster is settled: any
 * sequence of cuts, crashes, restarts, leaves, new members and evictions. A host is spared if it
 * has been in the majority (sides.h) throughout the incident. A quick restart does not end that.
 *
 * Judging starts once a cluster in gossip mode has formed. It ends for good with a fault that gives
 * a death other legitimate causes, such as a pause or heavy loss, with an installed ring, or with
 * an eviction by a node outside the majority. One thread. */
#ifndef TOOLS_SIM_CHECKERS_INCIDENT_H
#define TOOLS_SIM_CHECKERS_INCIDENT_H

#include "tools/sim/checkers/sides.h"

enum {
    INCIDENT_NOTICE_PERIODS = 15, /* and at least as many seconds; see sides.notice_ns */
    INCIDENT_SPREAD_PERIODS = 5,  /* after which a whole side knows of a join or a death */
    INCIDENT_RESTART_PERIODS = 2  /* a quick restart, from the exit to having joined again */
};

enum judging { JUDGING_AWAITED, JUDGING_ON, JUDGING_OVER };

/* All zero while the cluster is settled. */
struct incident {
    uint64_t begin_ns, changed_ns; /* its first and its last event */
    uint64_t cut_ns, links_ns;     /* when the links first and last changed; 0: they have not */
    uint32_t link_changes;
    /* The shortest time that nodes had to adapt to one state of the links. It is 0 if a cut was not
     * complete, since they never can then. */
    uint64_t shortest_ns;
    uint32_t crashes;
    bool has_churn; /* members have started, left or been evicted */
    bool was_leaky;
    bool has_hit_owners;
    bool inherits_rings; /* an earlier incident may still change the ring */
};

struct incidents {
    enum judging judging;
    struct true_sides sides;
    struct incident current;
    bool *is_hit;           /* by host: not spared */
    uint32_t steady_owners; /* listed, spared, and not just restarted */
    bool have_links_changed;
    uint64_t due_ns; /* of the next update */
};

struct watch;

/* Returns false if out of memory, after which incidents_deinit is still safe. */
bool incidents_init(struct incidents *incidents, uint32_t hosts);
void incidents_deinit(struct incidents *incidents);

/* One event may consist of many actions, so these inputs take effect once their instant is over. */
void incident_action(struct watch *watch, const struct sim_action *action);
/* The host has started or rejoined, or else has exited or left. */
void incident_running(struct watch *watch, uint32_t host, bool is_running);
/* The host holds the subject's latest process in this status. */
void incident_sight(struct watch *watch, uint32_t host, uint32_t subject, uint8_t status);
/* Call this whenever the time has passed due_ns. */
void incident_catch_up(struct watch *watch);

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
