/* tools/sim/history/store/wrong_disks.h - outages in which an operator starts a member of a quorum
 * store on the wrong disk, and tells henge nothing. The disk must be refused. */
#ifndef TOOLS_SIM_HISTORY_STORE_WRONG_DISKS_H
#define TOOLS_SIM_HISTORY_STORE_WRONG_DISKS_H

#include "tools/sim/history/cluster/cluster.h"

/* A member is rolled back to a snapshot, perhaps while another member is down. */
void outage_roll_back(struct cluster *cluster);
/* Only the database is restored, over the live one or into a new directory. */
void outage_restore_database(struct cluster *cluster);
/* The disk of an evicted machine boots under a new name. */
void outage_rename_disk(struct cluster *cluster);
/* A new member has the data_dir of a running one, or none. */
void outage_misplace_data(struct cluster *cluster);

#endif
