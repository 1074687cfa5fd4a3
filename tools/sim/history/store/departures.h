/* tools/sim/history/store/departures.h - outages (outages.h) in which copies stop being usable
 * although their members keep running. */
#ifndef TOOLS_SIM_HISTORY_STORE_DEPARTURES_H
#define TOOLS_SIM_HISTORY_STORE_DEPARTURES_H

#include "tools/sim/history/cluster/cluster.h"

/* At the same moment, more members than the ring can spare drain, get weight 0 or report that they
 * are failing. Enough of them must stay. */
void outage_depart_together(struct cluster *cluster);
/* Two members drain together. One leaves, and the other then cancels its drain, so that it shares
 * keys with the successor of the first. Needs five members. */
void outage_cancel_one_drain(struct cluster *cluster);
/* Up to three servers join and up to three drain, in any order, and some drains are cancelled. */
void outage_overlap_changes(struct cluster *cluster);
/* A member's engine hangs, and the operator stops another one if ok-to-stop allows it. No key may
 * lose its quorum. */
void outage_hang_disk(struct cluster *cluster);

#endif
