/* tools/sim/history/store/mounts.h - outages of a quorum store in which members start on empty
 * directories. No real disk may be refused, and nothing may be lost unless the operator gives up a
 * disk. See outages.h. */
#ifndef TOOLS_SIM_HISTORY_STORE_MOUNTS_H
#define TOOLS_SIM_HISTORY_STORE_MOUNTS_H

#include "tools/sim/history/cluster/cluster.h"

/* Some or all members boot before their volumes are mounted, and are restarted one by one. */
void outage_boot_unmounted(struct cluster *cluster);
/* One member misses writes, and two others then boot on empty directories. The operator either
 * mounts their disks or gives them up. */
void outage_empty_two(struct cluster *cluster);
/* A machine starts with a copy of a running member's settings. */
void outage_copy_settings(struct cluster *cluster);
/* An empty replacement boots with its clock in the past, which is then corrected. */
void outage_replace_in_the_past(struct cluster *cluster);

#endif
