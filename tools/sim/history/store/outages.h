/* tools/sim/history/store/outages.h - what happens to a quorum store: faults that overlap, machines
 * that are given up, and old disks that return. Like the procedures (procedures.h), each starts in
 * a settled cluster, must be followed by store_review, and draws its details.
 *
 * At most one disk of a key is lost between two refills, except where an operator gives up more. */
#ifndef TOOLS_SIM_HISTORY_STORE_OUTAGES_H
#define TOOLS_SIM_HISTORY_STORE_OUTAGES_H

#include "tools/sim/history/cluster/cluster.h"

/* One member is down, and others restart with their disks. */
void outage_restart_others(struct cluster *cluster);
/* Members are down or partitioned for longer than the removal delay, and return. */
void outage_outlast_delay(struct cluster *cluster);
/* A member is removed while another owner is down too, so that its ranges cannot be refilled. Needs
 * five members. */
void outage_interrupt_refill(struct cluster *cluster);
/* While a member is down, its ranges go to others and come back, so it finds its old ring. */
void outage_displace(struct cluster *cluster);
/* A machine is replaced under its name, and boots again when its successor has died. */
void outage_supersede(struct cluster *cluster);
/* A member's disk is restored from a snapshot, or is emptied, while another member is down. */
void outage_lose_disk(struct cluster *cluster);
/* The same during a drain, whose pending owners have fetched their ranges. Needs four members. */
void outage_lose_disk_in_drain(struct cluster *cluster);
/* A member joins, another fails before the old owners have deleted, and the first is lost. */
void outage_undo_join(struct cluster *cluster);
/* A member dies while it joins. When another one crashes later, all keys must have a quorum. */
void outage_lose_joiner(struct cluster *cluster);
/* The same for a member that is retired without a substitute. Needs four members. */
void outage_outlast_retired(struct cluster *cluster);
/* These draw an outage, from this file or its neighbors, and degrade the network while it lasts. */
void outage_on_thin_links(struct cluster *cluster);
void outage_with_slow_gossip(struct cluster *cluster);
/* Draws an outage, in some cases on a degraded network, or a procedure. */
void outage_run_any(struct cluster *cluster);

#endif
