/* tools/sim/history/store/other_store.h - the outage in which a quorum store meets another one with
 * the same label. See outages.h. */
#ifndef TOOLS_SIM_HISTORY_STORE_OTHER_STORE_H
#define TOOLS_SIM_HISTORY_STORE_OTHER_STORE_H

#include "tools/sim/history/cluster/cluster.h"

/* A member of a second store, which has deleted every record, gets the address of one that is down,
 * and may have another as its seed. The two stores must stay apart. */
void outage_meet_other_store(struct cluster *cluster);

#endif
