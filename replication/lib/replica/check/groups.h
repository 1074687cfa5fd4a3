/* replication/lib/replica/check/groups.h - the rules of henge_storage_check for scan_group. */
#ifndef REPLICATION_LIB_REPLICA_CHECK_GROUPS_H
#define REPLICATION_LIB_REPLICA_CHECK_GROUPS_H

#include "replication/lib/replica/check/driver.h"

void scans_group_in_order(struct driver *driver);
void scans_group_in_pages(struct driver *driver);

static inline bool is_group_rule(void (*rule)(struct driver *driver)) {
    return rule == scans_group_in_order || rule == scans_group_in_pages;
}

#endif
