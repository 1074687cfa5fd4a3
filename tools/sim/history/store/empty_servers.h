/* tools/sim/history/store/empty_servers.h - outages (outages.h) in which servers without data start
 * where they cannot reach the store. They must not take themselves for a new one. */
#ifndef TOOLS_SIM_HISTORY_STORE_EMPTY_SERVERS_H
#define TOOLS_SIM_HISTORY_STORE_EMPTY_SERVERS_H

#include "tools/sim/history/cluster/cluster.h"

/* Two or three reach each other first. One of them may be a member that has lost its disk. */
void outage_start_empty_group(struct cluster *cluster);
/* None of a new server's seeds answers. */
void outage_start_unanswered(struct cluster *cluster);
/* Five start within 5 s next to a partitioned member. None may claim a majority. */
void outage_grow_minority(struct cluster *cluster);

#endif
