/* tools/sim/history/store/stalls.h - outages of a quorum store in which engines do not poll, so
 * that what they have last concluded goes out of date. See outages.h. */
#ifndef TOOLS_SIM_HISTORY_STORE_STALLS_H
#define TOOLS_SIM_HISTORY_STORE_STALLS_H

#include "tools/sim/history/cluster/cluster.h"

/* Two members lose their network and their volumes, and may be evicted. Needs five members. */
void outage_hang_minority(struct cluster *cluster);
/* A member is paused, and resumes while the others have slow fetches in flight. */
void outage_pause(struct cluster *cluster);

#endif
