/* tools/sim/history/store/former_members.h - the outages of a quorum store in which machines are
 * given up, and old disks return. See outages.h. */
#ifndef TOOLS_SIM_HISTORY_STORE_FORMER_MEMBERS_H
#define TOOLS_SIM_HISTORY_STORE_FORMER_MEMBERS_H

#include "tools/sim/history/cluster/cluster.h"

/* Machines die one after the other, and are replaced under new names. Unless `is_quiet`, other
 * members may restart meanwhile. */
void outage_replace(struct cluster *cluster, uint32_t count, bool is_quiet);
/* All members restart. Some may be late. */
void outage_restart_all(struct cluster *cluster);
/* A machine is evicted, and later boots with its disk. */
void outage_evict_and_boot(struct cluster *cluster);
/* Two machines die together and are evicted, which gives up writes, and one or both boot again.
 * Needs five members. */
void outage_evict_two(struct cluster *cluster);
/* The power fails, and machines are evicted before the others have created their stores. In a
 * cluster of up to four, two are, which gives up writes. */
void outage_evict_in_cold_start(struct cluster *cluster);
/* Replacements, perhaps followed by a long time, a restart of all and the boot of an old disk. */
void outage_replace_and_go_on(struct cluster *cluster);

#endif
