/* tools/sim/history/store/outages.h - what happens to a quorum store: faults that overlap, machines
 * that are given up, and old disks that return. Like the procedures (procedures.h), each starts in
 * a settled cluster, must be followed by store_review, and draws its details.
 *
 * At most one disk of a key is lost between two refills, except in outage_evict_two. */
#ifndef TOOLS_SIM_HISTORY_STORE_OUTAGES_H
#define TOOLS_SIM_HISTORY_STORE_OUTAGES_H

#include "tools/sim/history/cluster/cluster.h"

/* One member is down, and others restart with their disks. */
void outage_restart_others(struct cluster *cluster);
/* Machines die one after the other, and are replaced under new names. Unless `is_quiet`, other
 * members may restart meanwhile. */
void outage_replace(struct cluster *cluster, uint32_t count, bool is_quiet);
/* All members restart. Some may be late. */
void outage_restart_all(struct cluster *cluster);
/* A machine is evicted, and later boots with its disk. */
void outage_evict_and_boot(struct cluster *cluster);
/* Two machines die together and are evicted, and one boots again. Needs five members. */
void outage_evict_two(struct cluster *cluster);
/* Members are down or partitioned for longer than the removal delay, and return. */
void outage_outlast_delay(struct cluster *cluster);
/* While a member is down, its ranges go to others and come back, so it finds its old ring. */
void outage_displace(struct cluster *cluster);
/* A machine is replaced under its name, and boots again when its successor has died. */
void outage_supersede(struct cluster *cluster);
/* A member's disk is restored from a snapshot, or is emptied, while another member is down. */
void outage_lose_disk(struct cluster *cluster);
/* Draws one of those or a procedure, in some cases with packet loss. */
void outage_run_any(struct cluster *cluster);

#endif
